/** Users, and what each may see and change: the sum of what their roles permit. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import type { Summarize } from "../parts/use-action.js";
import { changePassword, type Directory, type User } from "./directory.js";
import { DirectorySection, type DirectoryTableProps } from "./directory-section.js";
import { RangeList } from "./range-list.js";

type Task =
  | { readonly kind: "add" }
  | { readonly kind: "roles"; readonly user: User }
  | { readonly kind: "password"; readonly user: User }
  | { readonly kind: "delete"; readonly user: User };

export function UsersTable({ directory, onChanged }: DirectoryTableProps): JSX.Element {
  const words = useWords();
  const [task, setTask] = useState<Task>();
  const close = (): void => {
    setTask(undefined);
    onChanged();
  };
  return (
    <DirectorySection
      title={words.users}
      columns={[words.user, words.rolesOfUser, words.mayRead, words.mayWrite]}
      rows={directory.users.map((user) => <UserRow key={user.name} user={user} onTask={setTask} />)}
      more={directory.moreUsers}
      add={words.addUser}
      onAdd={() => setTask({ kind: "add" })}
    >
      {task?.kind === "add" && <AddUser directory={directory} onClose={close} />}
      {task?.kind === "roles" && <UserRoles directory={directory} user={task.user} onClose={close} />}
      {task?.kind === "password" && <Password user={task.user} onClose={close} />}
      {task?.kind === "delete" && <DeleteUser user={task.user} onClose={close} />}
    </DirectorySection>
  );
}

function UserRow({ user, onTask }: { readonly user: User; readonly onTask: (task: Task) => void }): JSX.Element {
  const words = useWords();
  const { name, roles, rights } = user;
  return (
    <tr>
      <th scope="row" class="mono">
        {name}
      </th>
      <td data-label={words.rolesOfUser}>{roles.join(", ") || "–"}</td>
      <td data-label={words.mayRead}>
        <RangeList ranges={rights.readable} />
      </td>
      <td data-label={words.mayWrite}>
        <RangeList ranges={rights.writable} />
      </td>
      <td class="row-actions">
        <button type="button" class="link" onClick={() => onTask({ kind: "roles", user })}>
          {words.rolesOfUser}
        </button>
        <button type="button" class="link" onClick={() => onTask({ kind: "password", user })}>
          {words.password}
        </button>
        {name !== "root" && (
          <button type="button" class="link" onClick={() => onTask({ kind: "delete", user })}>
            {words.delete}
          </button>
        )}
      </td>
    </tr>
  );
}

interface UserTaskProps {
  readonly user: User;
  readonly onClose: () => void;
}

function AddUser({ directory, onClose }: { readonly directory: Directory; readonly onClose: () => void }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const add = async (form: FormData, _: AbortSignal, summarize: Summarize): Promise<void> => {
    const name = textIn(form, "name");
    await api.write("auth/user/add", { name, password: String(form.get("password")) });
    summarize({ text: words.addedWithoutRoles(name), doneCount: 1 });
    for (const role of form.getAll("role")) await api.write("auth/user/grant", { user: name, role });
  };
  return (
    <ActionDialog title={words.addUser} confirm={words.addUser} act={add} onClose={onClose}>
      <label class="field">
        <span>{words.user}</span>
        <input name="name" class="mono" required autocomplete="off" spellcheck={false} />
      </label>
      <label class="field">
        <span>{words.password}</span>
        <input name="password" type="password" autocomplete="new-password" required />
      </label>
      <RoleTicks directory={directory} ticked={[]} />
    </ActionDialog>
  );
}

function UserRoles({ directory, user, onClose }: UserTaskProps & { readonly directory: Directory }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const isOwn = useIsSignedInAs(user);
  const [keepsRoot, setKeepsRoot] = useState(true);
  const change = async (form: FormData, _: AbortSignal, summarize: Summarize): Promise<void> => {
    const write = async (path: string, request: object): Promise<void> => {
      await api.write(path, request);
      summarize({ text: words.someRolesChanged, doneCount: 1 });
    };
    const wanted = form.getAll("role").map(String);
    for (const role of wanted) {
      if (!user.roles.includes(role)) await write("auth/user/grant", { user: user.name, role });
    }
    // Without the root role, the user could revoke no further one.
    for (const role of user.roles.toSorted((a, b) => Number(a === "root") - Number(b === "root"))) {
      if (!wanted.includes(role)) await write("auth/user/revoke", { name: user.name, role });
    }
  };
  return (
    <ActionDialog
      title={words.rolesOf(user.name)}
      confirm={words.save}
      loss={isOwn && !keepsRoot ? words.ownRootLost : undefined}
      act={change}
      onClose={onClose}
    >
      <p>{words.rolesEffect}</p>
      <RoleTicks directory={directory} ticked={user.roles} onRoot={setKeepsRoot} />
    </ActionDialog>
  );
}

interface RoleTicksProps {
  readonly directory: Directory;
  readonly ticked: readonly string[];
  /** Called when the root role is ticked or unticked. */
  readonly onRoot?: (isTicked: boolean) => void;
}

function RoleTicks({ directory, ticked, onRoot }: RoleTicksProps): JSX.Element | null {
  const words = useWords();
  const names = new Set([...ticked, ...directory.roles.map(({ name }) => name)]);
  if (names.size === 0) return null;
  return (
    <fieldset class="ticks">
      <legend>{words.rolesOfUser}</legend>
      {[...names].map((name) => (
        <label key={name} class="tick">
          <input
            type="checkbox"
            name="role"
            value={name}
            defaultChecked={ticked.includes(name)}
            onChange={({ currentTarget }) => name === "root" && onRoot?.(currentTarget.checked)}
          />
          {name}
        </label>
      ))}
    </fieldset>
  );
}

function Password({ user, onClose }: UserTaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  return (
    <ActionDialog
      title={words.passwordOf(user.name)}
      confirm={words.save}
      act={async (form) => {
        if (!(await changePassword(api, user.name, textIn(form, "password"))))
          throw notDone(words.hasNoPassword(user.name));
      }}
      onClose={onClose}
    >
      <p>{words.passwordEffect}</p>
      <label class="field">
        <span>{words.newPassword}</span>
        <input name="password" type="password" autocomplete="new-password" required />
      </label>
    </ActionDialog>
  );
}

function DeleteUser({ user, onClose }: UserTaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const isOwn = useIsSignedInAs(user);
  return (
    <ActionDialog
      loss={isOwn ? words.ownUserLost : undefined}
      title={words.deleteUser(user.name)}
      confirm={words.delete}
      isDangerous
      act={async () => {
        await api.write("auth/user/delete", { name: user.name });
      }}
      onClose={onClose}
    >
      <p>{words.deleteUserEffect}</p>
    </ActionDialog>
  );
}

function useIsSignedInAs({ name }: User): boolean {
  const access = useCell(useConsole().session.access);
  return access.kind === "signed-in" && access.user === name;
}
