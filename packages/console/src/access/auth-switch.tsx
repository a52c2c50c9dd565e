import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { encodeText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { servesTls } from "../cluster/member-list.js";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { type Directory, ensureRoot } from "./directory.js";

/** The limit of bcrypt. */
const passwordBytesMax = 72;

/** Whether the cluster asks who somebody is. */
export function AuthSwitch({ directory }: { readonly directory: Directory }): JSX.Element {
  const words = useWords();
  // The dialog keeps its meaning if another client switches authentication while it is open.
  const [task, setTask] = useState<"enable" | "disable">();
  const { isEnabled } = directory;
  const close = (): void => setTask(undefined);
  return (
    <section class="auth-switch">
      <p>{isEnabled ? words.authIsOn : words.authIsOff}</p>
      <button type="button" class="button" onClick={() => setTask(isEnabled ? "disable" : "enable")}>
        {isEnabled ? words.disableAuth : words.enableAuth}
      </button>
      {task === "enable" && <Enable directory={directory} onClose={close} />}
      {task === "disable" && <Disable onClose={close} />}
    </section>
  );
}

function Disable({ onClose }: { readonly onClose: () => void }): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const act = async (): Promise<void> => {
    await api.write("auth/disable");
    await session.authChanged();
  };
  return (
    <ActionDialog title={words.disableAuth} confirm={words.disableAuth} isDangerous act={act} onClose={onClose}>
      <p>{words.authOffEffect}</p>
    </ActionDialog>
  );
}

function Enable({ directory, onClose }: { readonly directory: Directory; readonly onClose: () => void }): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const { cluster } = useCell(session.health.state);
  // Root may be among the users that are not listed.
  const hasRoot = directory.moreUsers > 0 || directory.users.some(({ name }) => name === "root");
  const [wantsToKeep, setKeep] = useState(false);
  const keepsRoot = hasRoot && wantsToKeep;
  const act = async (form: FormData): Promise<void> => {
    if (textIn(form, "password") !== textIn(form, "repeated")) throw notDone(words.passwordsDiffer);
    // The member would refuse it only after root has been deleted.
    if (encodeText(textIn(form, "password")).length > passwordBytesMax) throw notDone(words.passwordTooLong);
    await ensureRoot(api, keepsRoot ? undefined : textIn(form, "password"));
    await api.write("auth/enable");
    await session.authChanged();
  };
  const loss = keepsRoot ? words.lockoutRisk : undefined;
  return (
    <ActionDialog title={words.enableAuth} confirm={words.enableAuth} {...{ loss, act, onClose }}>
      <p>{words.authOnEffect}</p>
      {cluster !== undefined && servesTls(cluster) && <p>{words.authOnCertificate}</p>}
      {!keepsRoot && (
        <>
          {hasRoot && <p>{words.rootPasswordReplaced}</p>}
          <label class="field">
            <span>{hasRoot ? words.passwordOf("root") : words.rootPassword}</span>
            <input name="password" type="password" autocomplete="new-password" required />
          </label>
          <label class="field">
            <span>{words.repeatPassword}</span>
            <input name="repeated" type="password" autocomplete="new-password" required />
          </label>
        </>
      )}
      {hasRoot && (
        <label class="tick">
          <input type="checkbox" checked={wantsToKeep} onChange={() => setKeep(!wantsToKeep)} />
          {words.keepRoot}
        </label>
      )}
    </ActionDialog>
  );
}
