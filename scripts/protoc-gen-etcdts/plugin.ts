/**
 * The code generator: reads compiled .proto files, writes the modules of packages/api/src/gen, and one for the client.
 *
 * Own, because what existing generators write is five to fifty times slower (docs/internals/codecs.md).
 */

import { createEcmaScriptPlugin, type Plugin } from "@bufbuild/protoplugin";
import { emitDescriptors } from "./emit-descriptors.js";
import { emitEtcd3 } from "./emit-etcd3.js";
import { emitFileDescriptors } from "./emit-file-descriptors.js";
import { emitModule } from "./emit-module.js";
import { emitServices } from "./emit-services.js";
import { buildModel } from "./model.js";

export const plugin: Plugin = createEcmaScriptPlugin({
  name: "protoc-gen-etcdts",
  version: "1",
  generateTs(schema) {
    const model = buildModel(schema.files);
    const index = new Map(model.modules.flatMap((m) => m.messages).map((m) => [m.fullName, m]));
    for (const module of model.modules) schema.generateFile(`${module.name}.ts`).print(emitModule(module, index));
    schema.generateFile("services.ts").print(emitServices(model));
    schema.generateFile("descriptors.ts").print(emitDescriptors(model));
    schema.generateFile("proto-files.ts").print(emitFileDescriptors(schema.files));
    schema.generateFile("etcd3.ts").print(emitEtcd3(model));
  },
});
