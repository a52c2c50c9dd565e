import { makeCompletionCommand } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const completionCommand: Command = makeCompletionCommand("etcdctl", groups.utility);
