import type { LimitedProcess } from "../../maintenance/memory-quota.js";
import { memoryLimits } from "../memory/memory-limits.js";

/** This process. */
export const nodeProcess: LimitedProcess = {
  exit: (code: number) => process.exit(code),
  onSignal: (signal, handler) => void process.on(signal, handler),
  memoryLimits,
};
