/** Debian's haproxy and nginx as proxies before one endpoint. `tests/interop/build.sh proxies` obtains them. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePort } from "../ports.js";
import { foreignPrograms } from "../repository.js";

export interface ForeignProxy {
  /** It may not be listening yet. */
  readonly endpoint: string;
  close(): Promise<void>;
}

/** `rules` go into the proxy's `listen` section. */
export function startHaproxy(upstream: string, rules = ""): Promise<ForeignProxy> {
  const configOf = (endpoint: string): string => `
    global
      maxconn 100
    listen etcd
      mode http
      timeout connect 60s
      timeout client 300s
      timeout server 300s
      bind ${endpoint} proto h2
      ${rules}
      server member ${upstream} proto h2
`;
  return start("haproxy", ["-db", "-f", "config"], configOf);
}

/** `all` holds directives for all calls, and `kv` those for the KV service only. */
export function startNginx(
  upstream: string,
  { all = "", kv = "" }: { readonly all?: string; readonly kv?: string } = {},
): Promise<ForeignProxy> {
  return startNginxServer(
    (endpoint) => `
        listen ${endpoint} http2;
        ${all}
        location / { grpc_pass ${upstream}; }
        location /etcdserverpb.KV/ { ${kv} grpc_pass ${upstream}; }`,
  );
}

/** Serves a peer port. `directives` go into the proxy's `server` section. */
export function startPeerNginx(upstream: string, directives = ""): Promise<ForeignProxy> {
  return startNginxServer(
    (endpoint) => `
        listen ${endpoint};
        client_max_body_size 0;
        proxy_buffering off;
        ${directives}
        location / { proxy_pass http://${upstream}; }`,
  );
}

function startNginxServer(serverOf: (endpoint: string) => string): Promise<ForeignProxy> {
  const configOf = (endpoint: string): string => `
    daemon off;
    master_process off;
    pid pid;
    error_log stderr crit;
    events {}
    http {
      access_log off;
      ${["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`).join(" ")}
      server { ${serverOf(endpoint)} }
    }
`;
  return start("nginx", ["-p", ".", "-e", "stderr", "-c", "config"], configOf);
}

async function start(
  name: string,
  flags: readonly string[],
  configOf: (endpoint: string) => string,
): Promise<ForeignProxy> {
  const endpoint = `127.0.0.1:${await freePort()}`;
  const programs = join(foreignPrograms, "proxies");
  const cwd = mkdtempSync(join(tmpdir(), `etcd-ts-${name}-`));
  writeFileSync(join(cwd, "config"), configOf(endpoint));
  const env = { LD_LIBRARY_PATH: programs };
  const child = spawn(join(programs, name), flags, { cwd, env, stdio: ["ignore", "ignore", "inherit"] });
  await once(child, "spawn");
  const exited = once(child, "exit");
  const close = async (): Promise<void> => {
    child.kill("SIGKILL");
    await exited;
    rmSync(cwd, { recursive: true, force: true });
  };
  return { endpoint, close };
}
