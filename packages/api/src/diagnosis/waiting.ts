/** How a process with `--join` that belongs to no cluster describes itself at its peer port. */

/** The body of its 503 responses begins with this. It reveals nothing, so a redacted report keeps it. */
export const waitingToJoin = "it runs without usable data, and waits to found or join a cluster";
