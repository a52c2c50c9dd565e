/**
 * Enables authentication, after making sure that somebody can sign in with the root role. No step removes anything, so it can
 * be interrupted and repeated. A root without a password cannot get one, so another user gets the password and the role.
 */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { servesTls } from "../cluster/member-list.js";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import type { Summarize } from "../parts/use-action.js";
import { changePassword, type Directory, grantRootRole, userNames } from "./directory.js";
import { readAuthStatus } from "./rights.js";

export interface EnableAuthProps {
  readonly directory: Directory;
  readonly onClose: () => void;
}

export function EnableAuth({ directory, onClose }: EnableAuthProps): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const { cluster } = useCell(session.health.state);
  const certificateUser = useCell(session.certificateUser);
  // The labels say whether a password is replaced, so they change only together with a request to confirm again.
  const [users, setUsers] = useState<readonly string[]>(directory.users.map(({ name }) => name));
  /** Undefined unless root has turned out to have no password. */
  const [otherName, setOtherName] = useState<string>();
  const [wantsToKeep, setKeep] = useState(false);
  const name = otherName ?? "root";
  const keepsRoot = users.includes("root") && wantsToKeep;
  const setPassword = async (password: string): Promise<void> => {
    if (!users.includes(name)) await api.write("auth/user/add", { name, password });
    else if (!(await changePassword(api, name, password))) {
      setOtherName(otherName ?? unusedName(users));
      throw notDone(`${words.hasNoPassword(name)} ${words.chooseOtherUser}`);
    }
  };
  const act = async (form: FormData, signal: AbortSignal, summarize: Summarize): Promise<void> => {
    if (textIn(form, "password") !== textIn(form, "repeated")) throw notDone(words.passwordsDiffer);
    if ((await readAuthStatus(api, signal)).isEnabled) throw notDone(words.authIsOnAlready);
    const now = await userNames(api, signal);
    setUsers(now);
    if (["root", name].some((each) => now.includes(each) !== users.includes(each)))
      throw notDone(words.changedSinceShown);
    if (!keepsRoot) {
      await setPassword(textIn(form, "password"));
      setUsers([...now, name]);
      summarize({ text: words.passwordSetBeforeAuth(name), doneCount: 1 });
    }
    await grantRootRole(api, keepsRoot ? ["root"] : ["root", name]);
    await api.write("auth/enable");
    await session.authChanged();
  };
  const staysRoot =
    certificateUser === "root" || directory.users.some((user) => user.name === certificateUser && user.rights.isRoot);
  const loss = keepsRoot && !staysRoot ? words.lockoutRisk : undefined;
  return (
    <ActionDialog title={words.enableAuth} confirm={words.enableAuth} {...{ loss, act, onClose }}>
      <p>
        {words.authOnEffect} {certificateUser === undefined ? words.thenSignIn : words.thenCertified(certificateUser)}
      </p>
      {certificateUser === undefined && cluster?.isProxied && servesTls(cluster) && <p>{words.authOnCertificate}</p>}
      {!keepsRoot && <PasswordFields {...{ name, otherName, setOtherName }} exists={users.includes(name)} />}
      {users.includes("root") && (
        <label class="tick">
          <input type="checkbox" checked={wantsToKeep} onChange={() => setKeep(!wantsToKeep)} />
          {words.keepRoot}
        </label>
      )}
    </ActionDialog>
  );
}

/** The name of an existing user would make the next click replace that user's password. */
function unusedName(users: readonly string[]): string {
  let name = "admin";
  for (let number = 2; users.includes(name); number++) name = `admin${number}`;
  return name;
}

interface PasswordFieldsProps {
  /** Of the user that gets the password. */
  readonly name: string;
  readonly exists: boolean;
  readonly otherName: string | undefined;
  readonly setOtherName: (name: string) => void;
}

function PasswordFields({ name, exists, otherName, setOtherName }: PasswordFieldsProps): JSX.Element {
  const words = useWords();
  return (
    <>
      {otherName !== undefined && (
        <label class="field">
          <span>{words.otherRootUser}</span>
          <input
            class="mono"
            value={otherName}
            required
            autocomplete="off"
            spellcheck={false}
            onInput={({ currentTarget }) => setOtherName(currentTarget.value)}
          />
        </label>
      )}
      {exists && <p>{words.passwordReplaced(name)}</p>}
      <label class="field">
        <span>{exists ? words.passwordOf(name) : words.passwordOfNew(name)}</span>
        <input name="password" type="password" autocomplete="new-password" required />
      </label>
      <label class="field">
        <span>{words.repeatPassword}</span>
        <input name="repeated" type="password" autocomplete="new-password" required />
      </label>
    </>
  );
}
