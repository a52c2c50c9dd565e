/**
 * `npm run generate`: lints proto/, and writes the modules in `generatedDirectories` from it. It also assembles the LZ4
 * decoder, and writes docs/reference/errors.md from the error table.
 */

import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { create, fromBinary } from "@bufbuild/protobuf";
import { CodeGeneratorRequestSchema, FileDescriptorSetSchema } from "@bufbuild/protobuf/wkt";
import { assembleWasm, wasmModulePath } from "./assemble-wasm.js";
import { plugin } from "./protoc-gen-etcdts/plugin.js";

/** Where the generated modules lie, from the root of the repository, and nothing else. */
export const generatedDirectories = ["packages/api/src/gen", "packages/client/src/compat/etcd3/gen"] as const;

/** All .proto files compiled by buf, as a FileDescriptorSet with comments. */
export function compileProtos(root: string): Uint8Array {
  return buf(root, ["build", "proto", "--as-file-descriptor-set", "--output", "-#format=binpb"]);
}

/** Generated modules by path, from the root of the repository. Writes nothing. */
export function generate(root: string): ReadonlyMap<string, string> {
  const { file } = fromBinary(FileDescriptorSetSchema, compileProtos(root));
  const request = create(CodeGeneratorRequestSchema, {
    parameter: "target=ts",
    protoFile: file,
    fileToGenerate: file.map((proto) => proto.name),
  });
  const response = plugin.run(request);
  const [api, etcd3] = generatedDirectories;
  return new Map(
    response.file.map(({ name, content }) => [name === "etcd3.ts" ? `${etcd3}/rpc.ts` : `${api}/${name}`, content]),
  );
}

/** The paths of the modules that are there. */
export function generatedFiles(root: string): readonly string[] {
  return generatedDirectories.flatMap((directory) => {
    mkdirSync(join(root, directory), { recursive: true });
    return readdirSync(join(root, directory)).map((name) => `${directory}/${name}`);
  });
}

function buf(root: string, args: readonly string[]): Uint8Array {
  return execFileSync(join(root, "node_modules/.bin/buf"), args, { cwd: root, maxBuffer: 64 << 20 });
}

async function main(root: string): Promise<void> {
  buf(root, ["lint", "proto"]);
  const files = generate(root);
  for (const path of generatedFiles(root)) if (!files.has(path)) rmSync(join(root, path));
  for (const [path, content] of files) writeFileSync(join(root, path), content);
  writeFileSync(join(root, wasmModulePath), await assembleWasm(root));
  // Loaded late: it depends on the built package, which a broken generated file must not keep from being replaced.
  const { errorsPage } = await import("./errors-page.js");
  writeFileSync(join(root, "docs/reference/errors.md"), errorsPage());
  console.log(`${files.size} files in ${generatedDirectories.join(", ")}, ${wasmModulePath}, docs/reference/errors.md`);
}

if (process.argv[1]?.endsWith("generate.js")) await main(process.cwd());
