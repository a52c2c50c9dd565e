import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useConsole, useWords } from "../context.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { type Directory, ensureRoot } from "./directory.js";

/** Whether the cluster asks who somebody is. */
export function AuthSwitch({ directory }: { readonly directory: Directory }): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const [isAsking, setAsking] = useState(false);
  const { isEnabled, users } = directory;
  const needsPassword = !isEnabled && !users.some(({ name }) => name === "root");
  const act = async (form: FormData): Promise<void> => {
    if (isEnabled) await api.write("auth/disable");
    else {
      await ensureRoot(api, textIn(form, "password"));
      await api.write("auth/enable");
    }
    await session.authChanged();
  };
  const verb = isEnabled ? words.disableAuth : words.enableAuth;
  return (
    <section class="auth-switch">
      <p>{isEnabled ? words.authIsOn : words.authIsOff}</p>
      <button type="button" class="button" onClick={() => setAsking(true)}>
        {verb}
      </button>
      {isAsking && (
        <ActionDialog title={verb} confirm={verb} isDangerous={isEnabled} act={act} onClose={() => setAsking(false)}>
          <p>{isEnabled ? words.authOffEffect : words.authOnEffect}</p>
          {needsPassword && (
            <label class="field">
              <span>{words.rootPassword}</span>
              <input name="password" type="password" autocomplete="new-password" required />
            </label>
          )}
        </ActionDialog>
      )}
    </section>
  );
}
