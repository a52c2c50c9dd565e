/** Whole databases in bbolt's file format, etcd's snapshots and databases: written, and read while they are loaded. */

export { blockBytes, ImageFile, type ReadableFile } from "./image-file.js";
export { ImageFormatError, ImageReader, type ReadTask } from "./image-reader.js";
export {
  type ImageLayout,
  layOutImage,
  type Row,
  type RowSource,
  type RowVisitor,
  writeImage,
} from "./image-writer.js";
