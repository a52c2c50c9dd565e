/** What the quota counts, and what is given back. */

import { etcdctl } from "./listening.js";
import { ourTool } from "./our-tool.js";
import { type Kind, Program } from "./program.js";
import type { Row } from "./row.js";

async function status(program: Program): Promise<{ dbSize: number; revision: string }> {
  const response = await fetch(`${program.clientUrl}/v3/maintenance/status`, { method: "POST", body: "{}" });
  const { dbSize, header } = (await response.json()) as { dbSize: string; header: { revision: string } };
  return { dbSize: Number(dbSize), revision: header.revision };
}

/** Puts pages into one key until there is no space: how many there were, up to a limit. */
async function putPages(program: Program, most: number): Promise<number> {
  const body = JSON.stringify({ key: btoa("page"), value: btoa("x".repeat(4000)) });
  for (let count = 0; count < most; count++) {
    const { ok } = await fetch(`${program.clientUrl}/v3/kv/put`, { method: "POST", body });
    if (!ok) return count;
    // The size is that of the last commit.
    await new Promise((resolve) => setTimeout(resolve, 120));
  }
  return most;
}

/** The smallest quota that etcd's own tests use: 13 pages. */
async function smallQuota(kind: Kind, isDefragmented: boolean): Promise<string> {
  const program = await Program.place(kind);
  const endpoint = `--endpoints=${program.clientUrl}`;
  await program.start({ "quota-backend-bytes": "53248" }).ready();
  const first = await etcdctl(endpoint, "put", "small", "1");
  const pages = await putPages(program, 100);
  const isFull = (await etcdctl(endpoint, "alarm", "list")).includes("NOSPACE");
  const { revision } = await status(program);
  await etcdctl(endpoint, "compact", "--physical", revision);
  await new Promise((resolve) => setTimeout(resolve, 250));
  if (isDefragmented) await etcdctl(endpoint, "defrag");
  await etcdctl(endpoint, "alarm", "disarm");
  const again = await etcdctl(endpoint, "put", "small", "2");
  await program.remove();
  return `empty: ${first}; ${pages > 0 && pages < 20 && isFull ? "full after some pages" : `${pages} pages`}; compacted: ${again}`;
}

/** Whether a start gives back the pages of keys that are gone. */
async function defragmentedStart(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const endpoint = `--endpoints=${program.clientUrl}`;
  await program.start().ready();
  const value = btoa("x".repeat(1_000_000));
  for (let i = 0; i < 8; i++) {
    await fetch(`${program.clientUrl}/v3/kv/put`, {
      method: "POST",
      body: JSON.stringify({ key: btoa(`${i}`), value }),
    });
  }
  await etcdctl(endpoint, "del", "--prefix", "");
  await etcdctl(endpoint, "compact", "--physical", (await status(program)).revision);
  const seen: string[] = [];
  for (const megabytes of ["100", "3"]) {
    await program.stop();
    await program.start({ "bootstrap-defrag-threshold-megabytes": megabytes }).ready();
    seen.push(`${megabytes} MB: ${(await status(program)).dbSize > 3_000_000 ? "kept" : "given back"}`);
  }
  await program.remove();
  return seen.join(", ");
}

/** What takes the space, by our etcdctl, of either kind of member; of ours by the gateway and the metrics, too. */
async function largestPrefixes(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const endpoint = `--endpoints=${program.clientUrl}`;
  await program.start().ready();
  for (const key of ["/registry/pods/a", "/registry/pods/a", "/registry/pods/b", "/registry/jobs/a"]) {
    await ourTool("etcdctl", endpoint, "put", key, "x".repeat(1000));
  }
  const seen = [(await ourTool("etcdctl", endpoint, "space")).replaceAll("\n", "; ")];
  if (kind === "ours") {
    const asked = { method: "POST", body: '{"limit":1}' };
    const response = await fetch(`${program.clientUrl}/v3/maintenance/space`, asked);
    const { prefixes } = (await response.json()) as { prefixes: { prefix: string; revisions: string }[] };
    seen.push(`gateway ${prefixes.map(({ prefix, revisions }) => `${atob(prefix)} ${revisions}`)}`);
    await program.stop();
    await program.start({ "metrics-largest-prefixes": "1" }).ready();
    const metrics = await (await fetch(`${program.clientUrl}/metrics`)).text();
    seen.push(`metrics ${metrics.match(/^etcd_ts_prefix_keys.*/gm)}`);
  }
  await program.remove();
  return seen.join("; ");
}

const prefixes = "/registry/pods/, 2, 2.1 kB, 1, 1.0 kB; /registry/jobs/, 1, 1.0 kB, 0, 0 B";

export const spaceRows: readonly Row[] = [
  {
    name: "which prefixes take the space",
    observe: largestPrefixes,
    expected: `${prefixes}; gateway /registry/pods/ 1; metrics etcd_ts_prefix_keys{prefix="/registry/pods/"} 2`,
    go: prefixes,
    isSample: true,
  },
  {
    name: "--quota-backend-bytes=53248, compacted and defragmented",
    observe: (kind) => smallQuota(kind, true),
    expected: "empty: OK; full after some pages; compacted: OK",
    isSample: true,
  },
  {
    name: "--quota-backend-bytes=53248, compacted only",
    observe: (kind) => smallQuota(kind, false),
    expected: "empty: OK; full after some pages; compacted: OK",
    go: "empty: OK; full after some pages; compacted: no",
  },
  {
    name: "--bootstrap-defrag-threshold-megabytes",
    observe: defragmentedStart,
    expected: "100 MB: kept, 3 MB: given back",
  },
];
