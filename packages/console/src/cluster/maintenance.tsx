/** Maintenance tasks for users with the root role. Each says what it does before it runs. */

import type { Alarm } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatBytes } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { downloadBlob } from "../parts/download.js";
import type { MemberStatus } from "./member-status.js";
import { readSnapshot } from "./snapshot.js";

/** Compaction and defragmentation of a large database take minutes. */
const maintenanceTimeoutMs = 30 * 60_000;

type Task = "compact" | "defragment" | "snapshot";
const tasks: readonly Task[] = ["snapshot", "compact", "defragment"];

export function Maintenance({ status }: { readonly status: MemberStatus }): JSX.Element {
  const words = useWords();
  const [task, setTask] = useState<Task>();
  const close = (): void => setTask(undefined);
  return (
    <section class="maintenance">
      <h2>{words.maintenance}</h2>
      <ul>
        {tasks.map((each) => (
          <li key={each}>
            <button type="button" class="button" onClick={() => setTask(each)}>
              {words.maintenanceTasks[each]}
            </button>
            <span class="quiet-text">{words.maintenanceReasons[each]}</span>
          </li>
        ))}
      </ul>
      {task === "compact" && <Compact onClose={close} />}
      {task === "defragment" && <Defragment status={status} onClose={close} />}
      {task === "snapshot" && <Snapshot status={status} onClose={close} />}
    </section>
  );
}

interface TaskProps {
  readonly status: MemberStatus;
  readonly onClose: () => void;
}

function Compact({ onClose }: Pick<TaskProps, "onClose">): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  // The one of now, when somebody was asked.
  const [revision] = useState(api.position.value?.revision ?? 1);
  return (
    <ActionDialog
      title={words.maintenanceTasks.compact}
      confirm={words.maintenanceTasks.compact}
      isDangerous
      act={async (form) => {
        await api.write(
          "kv/compaction",
          { revision: textIn(form, "revision"), physical: true },
          { timeoutMs: maintenanceTimeoutMs },
        );
      }}
      onClose={onClose}
    >
      <p>{words.compactEffect}</p>
      <label class="field">
        <span>{words.compactRevision}</span>
        {/* Not `value`, which would be put back whenever the page is drawn. */}
        <input name="revision" type="number" class="mono" min={1} max={revision} defaultValue={revision} required />
      </label>
    </ActionDialog>
  );
}

function Defragment({ status, onClose }: TaskProps): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  return (
    <ActionDialog
      title={words.maintenanceTasks.defragment}
      confirm={words.maintenanceTasks.defragment}
      act={async () => {
        await api.write("maintenance/defragment", {}, { timeoutMs: maintenanceTimeoutMs, requiresLeader: false });
        await session.refresh();
      }}
      onClose={onClose}
    >
      <p>{words.defragmentEffect(formatBytes(Math.max(0, status.sizeBytes - status.sizeInUseBytes)))}</p>
    </ActionDialog>
  );
}

function Snapshot({ status, onClose }: TaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [progress, setProgress] = useState<{ readonly done: number; readonly total: number }>();
  const save = async (_: FormData, signal: AbortSignal): Promise<void> => {
    const revision = api.position.value?.revision ?? 0;
    const file = await readSnapshot(api, signal, (done, total) => setProgress({ done, total }));
    downloadBlob(`etcd-${revision}.db`, file);
  };
  return (
    <ActionDialog title={words.maintenanceTasks.snapshot} confirm={words.download} act={save} onClose={onClose}>
      <p>{words.snapshotEffect(formatBytes(status.sizeBytes))}</p>
      <p class="mono">etcdutl snapshot restore etcd-….db</p>
      {progress !== undefined && (
        <progress aria-label={words.maintenanceTasks.snapshot} value={progress.done} max={progress.total} />
      )}
    </ActionDialog>
  );
}

export interface DisarmProps {
  /** Those that somebody was told of. */
  readonly alarms: readonly Alarm[];
  readonly onClose: () => void;
}

export function Disarm({ alarms, onClose }: DisarmProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  return (
    <ActionDialog
      title={words.disarm}
      confirm={words.disarm}
      act={async () => {
        for (const { memberId, kind } of alarms) {
          await api.write("maintenance/alarm", { action: "DEACTIVATE", memberID: memberId, alarm: kind });
        }
      }}
      onClose={onClose}
    >
      <p>{words.disarmEffect}</p>
    </ActionDialog>
  );
}

export function useMayAdminister(): boolean {
  const { session } = useConsole();
  const { kind } = useCell(session.access);
  return useCell(session.rights).isRoot && (kind === "open" || kind === "signed-in");
}
