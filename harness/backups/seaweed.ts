/** A real S3 server on loopback: SeaweedFS, with one bucket and the credentials of `s3Environment`. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { S3 } from "@aws-sdk/client-s3";
import { until } from "../cluster/cluster.js";
import { freePort } from "../ports.js";
import { s3Environment } from "./mock-s3.js";

export interface Seaweed {
  url(prefix: string): string;
  close(): Promise<void>;
}

export async function startSeaweed(program: string, directory: string): Promise<Seaweed> {
  const { AWS_ACCESS_KEY_ID: accessKey = "", AWS_SECRET_ACCESS_KEY: secretKey = "" } = s3Environment;
  const config = join(directory, "s3.json");
  const identity = {
    name: "test",
    credentials: [{ accessKey, secretKey }],
    actions: ["Admin", "Read", "Write", "List"],
  };
  writeFileSync(config, JSON.stringify({ identities: [identity] }));
  const port = await freePort();
  const flags = [`-s3.port=${port}`, "-s3.port.iceberg=0", "-master.telemetry=false", "-master.volumeSizeLimitMB=256"];
  for (const part of ["master", "volume", "filer"]) flags.push(`-${part}.port=${await freePort()}`);
  for (const part of ["master", "volume", "filer", "s3"]) flags.push(`-${part}.port.grpc=${await freePort()}`);
  const server = ["server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", `-dir=${directory}`, "-s3", `-s3.config=${config}`];
  const child = spawn(program, [`-logdir=${directory}`, ...server, ...flags], { cwd: directory, stdio: "ignore" });
  await once(child, "spawn");
  const exited = once(child, "exit");
  const close = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
  };
  const endpoint = `http://127.0.0.1:${port}`;
  const credentials = { accessKeyId: accessKey, secretAccessKey: secretKey };
  const s3 = new S3({ endpoint, credentials, region: "us-east-1", forcePathStyle: true });
  try {
    await until("SeaweedFS", 90_000, () => s3.createBucket({ Bucket: "bucket" }).catch(() => undefined));
  } catch (error) {
    await close();
    throw error;
  } finally {
    s3.destroy();
  }
  return { url: (prefix) => `s3://bucket/${prefix}?endpoint=${endpoint}`, close };
}
