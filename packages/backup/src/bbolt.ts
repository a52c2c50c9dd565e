/** `@etcd-ts/backup/bbolt`, as it was released. New code imports `@etcd-ts/bbolt`. */

export {
  blockBytes,
  ImageFile,
  ImageFormatError,
  type ImageLayout,
  ImageReader,
  layOutImage,
  type ReadableFile,
  type Row,
  type RowSource,
  type RowVisitor,
  writeImage,
} from "@etcd-ts/bbolt";
