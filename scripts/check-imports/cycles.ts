/** Finds files that import each other in a cycle. */

export interface Edge {
  readonly line: number;
  readonly target: string;
}

export interface Cycle {
  /** The file and the line of the import that closes the cycle. */
  readonly path: string;
  readonly line: number;
  /** The files of the cycle, which begin and end with `path`. */
  readonly files: readonly string[];
}

/** Searches depth first. Without the imports that it reports, the graph has no cycle. */
export function findCycles(graph: ReadonlyMap<string, readonly Edge[]>): readonly Cycle[] {
  const cycles: Cycle[] = [];
  const visited = new Set<string>();
  const stack: string[] = [];
  const visit = (path: string): void => {
    if (visited.has(path)) return;
    visited.add(path);
    stack.push(path);
    for (const { line, target } of graph.get(path) ?? []) {
      const start = stack.indexOf(target);
      if (start < 0) visit(target);
      else cycles.push({ path, line, files: [path, ...stack.slice(start)] });
    }
    stack.pop();
  };
  for (const path of graph.keys()) visit(path);
  return cycles;
}
