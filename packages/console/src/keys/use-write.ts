/**
 * Writes a key if it has not changed since it was read. After an attempt with an unknown outcome, a second attempt
 * recognises the first one's value and reports success instead of a conflict, so nothing is written twice.
 */

import { useRef } from "preact/hooks";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useConsole, useWords } from "../context.js";
import type { Api, KeyValue, NewValue } from "../gateway/api.js";
import { WriteError } from "../gateway/write-error.js";
import { type Action, useAction } from "../parts/use-action.js";
import type { Lifetime } from "./draft.js";

export interface Writing {
  readonly key: ByteText;
  readonly value: ByteText;
  readonly lifetime: Lifetime;
  /** Of the key as it was read; 0 = it did not exist. */
  readonly modRevision: number;
}

export interface WriteListeners {
  /** Called even if the editor is gone by then. */
  readonly onWritten: () => void;
  /** Called after `onWritten` if the editor is still open. */
  readonly onDone: () => void;
  /** `current` is what another client has written; undefined when it has deleted the key. */
  readonly onConflict: (current: KeyValue | undefined) => void;
}

export interface WriteState extends Omit<Action, "run"> {
  readonly write: () => void;
}

export function useWrite(writing: Writing, { onWritten, onDone, onConflict }: WriteListeners): WriteState {
  const { api } = useConsole();
  const { key, value, lifetime, modRevision } = writing;
  const { run, ...action } = useAction(`${useWords().write} ${showKey(key)}`);
  const unconfirmed = useRef<readonly NewValue[]>([]);
  const attempt = async (): Promise<boolean> => {
    const sent = { key, value, lease: await leaseFor(api, lifetime) };
    const earlier = unconfirmed.current;
    unconfirmed.current = [...earlier, sent];
    const result = await api.put(sent, { modRevision });
    unconfirmed.current = [];
    if (result.kind === "conflict") {
      // No key is attached to the new lease. If it cannot be revoked now, it expires.
      if (lifetime.kind === "seconds") api.write("lease/revoke", { ID: sent.lease }).catch(() => undefined);
      const { current } = result;
      const isOwn = current?.value === value && earlier.some((entry) => isSame(entry, current));
      if (!isOwn) {
        onConflict(current);
        return false;
      }
    }
    onWritten();
    return true;
  };
  return { ...action, write: () => run(attempt, onDone) };
}

function isSame(a: NewValue, b: NewValue): boolean {
  return a.key === b.key && a.value === b.value && a.lease === b.lease;
}

async function leaseFor(api: Api, lifetime: Lifetime): Promise<string> {
  if (lifetime.kind !== "seconds") return lifetime.kind === "lease" ? lifetime.id : "0";
  // Whatever became of the lease, the key has not been written.
  return api.grantLease(Number(lifetime.seconds)).catch((error: unknown) => {
    throw new WriteError(error, "notDone");
  });
}
