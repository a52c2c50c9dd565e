import Table from "cli-table3";

/** A table with upper-case heads in the middle, cells to the right, and a line below the heads only. */
export function table(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const head = (text: string) => ({ content: text.toUpperCase().replaceAll("_", " "), hAlign: "center" as const });
  const result = new Table({ colAligns: heads.map(() => "right"), style: { border: [] } });
  result.push(heads.map(head), ...rows.map((row) => [...row]));
  const lines = result.toString().split("\n");
  const headLines = 3;
  return `${lines.filter((line, i) => i < headLines || !line.startsWith("├")).join("\n")}\n`;
}
