/** `keys` is the export format, etcdctl's JSON output, or Consul's export. Its keys have their full names. */
export const importFormats = ["keys", "json", "yaml", "env"] as const;
export type ImportFormat = (typeof importFormats)[number];

/** The file and its syntax tree are held in memory. */
export const fileBytesMax: number = 256 * 1024 * 1024;
