import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useConsole, useWords } from "../context.js";
import { ActionDialog } from "../parts/action-dialog.js";
import type { Directory } from "./directory.js";
import { EnableAuth } from "./enable-auth.js";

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
      {task === "enable" && <EnableAuth directory={directory} onClose={close} />}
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
