/** The stages of a copy or rename: the preview, one transaction, and several if the member refuses one. */

import { useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useConsole, useWords } from "../context.js";
import { type Action, type Summarize, useAction } from "../parts/use-action.js";
import { useRequest } from "../parts/use-request.js";
import {
  type CopyMode,
  type CopyPlan,
  type CopyRefusal,
  type CopySource,
  copyAtomically,
  copyInSteps,
  planCopy,
} from "./copy-keys.js";

export interface CopyState {
  readonly action: Action;
  /** Of the last call of `preview`. */
  readonly result: CopyPlan | CopyRefusal | undefined;
  readonly error: unknown;
  readonly isPlanning: boolean;
  readonly stage: "preview" | "needsSteps" | "writing";
  /** Starts again. Without a target it only drops the preview. */
  readonly preview: (target: ByteText | undefined) => void;
  readonly write: (plan: CopyPlan, onDone: () => void) => void;
}

export function useCopy(title: string, mode: CopyMode, source: CopySource): CopyState {
  const words = useWords();
  const { api } = useConsole();
  const action = useAction(title);
  // A new object for each preview, so that an earlier plan for the same target is never taken for it.
  const [request, setRequest] = useState<{ readonly target: ByteText }>();
  const [stage, setStage] = useState<CopyState["stage"]>("preview");
  const { value, error, isWaiting } = useRequest(
    async (signal) => request && { request, result: await planCopy(api, source, request.target, signal) },
    [api, request],
  );
  const write = async (plan: CopyPlan, signal: AbortSignal, summarize: Summarize): Promise<boolean> => {
    const total = plan.copies.length;
    const report = (doneCount: number): void => {
      const count = words.copiedCount[mode](doneCount, total);
      summarize({ text: doneCount === total ? count : `${count} ${words.copyIncomplete}`, doneCount });
    };
    setStage("writing");
    report(0);
    if (stage === "needsSteps") return copyInSteps(api, plan, { mode, signal }, report);
    const outcome = await copyAtomically(api, plan, mode);
    if (outcome === "tooLarge") setStage("needsSteps");
    if (outcome === "written") report(total);
    return outcome === "written";
  };
  return {
    ...{ action, error, stage },
    result: value?.request === request ? value?.result : undefined,
    isPlanning: request !== undefined && isWaiting,
    preview: (target) => {
      setRequest(target === undefined ? undefined : { target });
      setStage("preview");
    },
    write: (plan, onDone) => action.run((signal, summarize) => write(plan, signal, summarize), onDone),
  };
}
