/** Roles, and the keys that each permits to read or write. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type ByteText, parseKey, prefixEnd, showKey } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { Icon } from "../parts/icon.js";
import type { Directory, Role } from "./directory.js";
import { DirectorySection, type DirectoryTableProps } from "./directory-section.js";
import { RangeName } from "./range-list.js";
import { type Permission, permissionsOf, rightLostBy } from "./rights.js";

type Task =
  | { readonly kind: "add" }
  | { readonly kind: "permit"; readonly role: Role }
  | { readonly kind: "revoke"; readonly role: Role; readonly permission: Permission }
  | { readonly kind: "delete"; readonly role: Role };

export function RolesTable({ directory, onChanged }: DirectoryTableProps): JSX.Element {
  const words = useWords();
  const [task, setTask] = useState<Task>();
  const close = (): void => {
    setTask(undefined);
    onChanged();
  };
  return (
    <DirectorySection
      title={words.rolesOfUser}
      columns={[words.roleName, words.permissions]}
      rows={directory.roles.map((role) => <RoleRow key={role.name} role={role} onTask={setTask} />)}
      more={directory.moreRoles}
      add={words.addRole}
      onAdd={() => setTask({ kind: "add" })}
    >
      {task !== undefined && <TaskDialog task={task} directory={directory} onClose={close} />}
    </DirectorySection>
  );
}

function RoleRow({ role, onTask }: { readonly role: Role; readonly onTask: (task: Task) => void }): JSX.Element {
  const words = useWords();
  const isRoot = role.name === "root";
  return (
    <tr>
      <th scope="row" class="mono">
        {role.name}
      </th>
      <td data-label={words.permissions}>
        {isRoot && words.rootMayAll}
        <ul class="ranges">
          {(isRoot ? [] : role.permissions).map((permission) => (
            <li key={`${permission.range.start}-${permission.range.end}`}>
              <span class="quiet-text">{words.permissionKinds[permission.type]}</span>{" "}
              <RangeName range={permission.range} />{" "}
              <button
                type="button"
                class="link"
                title={words.revoke}
                onClick={() => onTask({ kind: "revoke", role, permission })}
              >
                <Icon name="close" />
                <span class="unseen">{words.revoke}</span>
              </button>
            </li>
          ))}
        </ul>
      </td>
      <td class="row-actions">
        {!isRoot && (
          <>
            <button type="button" class="link" onClick={() => onTask({ kind: "permit", role })}>
              {words.permit}
            </button>
            <button type="button" class="link" onClick={() => onTask({ kind: "delete", role })}>
              {words.delete}
            </button>
          </>
        )}
      </td>
    </tr>
  );
}

interface TaskDialogProps {
  readonly task: Task;
  readonly directory: Directory;
  readonly onClose: () => void;
}

function TaskDialog({ task, directory, onClose }: TaskDialogProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const call = async (path: string, request: object): Promise<void> => void (await api.write(path, request));
  switch (task.kind) {
    case "add":
      return (
        <ActionDialog
          title={words.addRole}
          confirm={words.addRole}
          act={(form) => call("auth/role/add", { name: textIn(form, "name") })}
          onClose={onClose}
        >
          <p>{words.addRoleEffect}</p>
          <label class="field">
            <span>{words.roleName}</span>
            <input name="name" class="mono" required autocomplete="off" spellcheck={false} />
          </label>
        </ActionDialog>
      );
    case "permit":
      return <Permit role={task.role} directory={directory} onClose={onClose} />;
    case "revoke": {
      const { role, permission } = task;
      return (
        <ActionDialog
          title={words.revoke}
          confirm={words.revoke}
          isDangerous
          act={() => call("auth/role/revoke", { role: role.name, ...wireRange(permission.range) })}
          onClose={onClose}
        >
          <p>
            {words.permissionKinds[permission.type]} <RangeName range={permission.range} />
          </p>
          <Affected role={role} directory={directory} />
        </ActionDialog>
      );
    }
    case "delete":
      return (
        <ActionDialog
          title={words.deleteRole(task.role.name)}
          confirm={words.delete}
          isDangerous
          act={() => call("auth/role/delete", { role: task.role.name })}
          onClose={onClose}
        >
          <ul class="ranges">
            {task.role.permissions.map(({ type, range }) => (
              <li key={`${range.start}-${range.end}`}>
                {words.permissionKinds[type]} <RangeName range={range} />
              </li>
            ))}
          </ul>
          <Affected role={task.role} directory={directory} />
        </ActionDialog>
      );
  }
}

interface PermitProps {
  readonly role: Role;
  readonly directory: Directory;
  readonly onClose: () => void;
}

function Permit({ role, directory, onClose }: PermitProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [type, setType] = useState<Permission["type"]>("READ");
  const [isOneKey, setOneKey] = useState(false);
  const [typed, setTyped] = useState("");
  const [held, setHeld] = useState(role.permissions);
  const key = parseKey(typed);
  const grant = { type, range: rangeFor(key, isOneKey) };
  const lost = rightLostBy(grant, held);
  const act = async (): Promise<void> => {
    // An empty field means all keys, which is not what a user who chose one key wants.
    if (isOneKey && key === "") throw notDone(words.enterKey);
    const now = await permissionsOf(api, role.name);
    setHeld(now);
    if (lost === undefined && rightLostBy(grant, now) !== undefined) throw notDone(words.roleChanged);
    await api.write("auth/role/grant", { name: role.name, perm: { permType: type, ...wireRange(grant.range) } });
  };
  const loss = lost && words.rightLost(words.permissionKinds[lost], showKey(key) || words.allKeys);
  return (
    <ActionDialog title={words.permitTo(role.name)} confirm={words.permit} {...{ loss, act, onClose }}>
      <Affected role={role} directory={directory} />
      <label class="field">
        <span>{words.permissions}</span>
        <select value={type} onChange={({ currentTarget }) => setType(currentTarget.value as Permission["type"])}>
          {(["READ", "READWRITE", "WRITE"] as const).map((each) => (
            <option key={each} value={each}>
              {words.permissionKinds[each]}
            </option>
          ))}
        </select>
      </label>
      <fieldset class="ticks">
        <legend>{words.keys}</legend>
        <label class="tick">
          <input type="radio" name="scope" checked={!isOneKey} onChange={() => setOneKey(false)} />
          {words.keysBeginningWith}
        </label>
        <label class="tick">
          <input type="radio" name="scope" checked={isOneKey} onChange={() => setOneKey(true)} />
          {words.oneKey}
        </label>
      </fieldset>
      <label class="field">
        <span>{words.emptyForAll}</span>
        <input
          class="mono"
          value={typed}
          autocomplete="off"
          spellcheck={false}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
      </label>
    </ActionDialog>
  );
}

/** Nothing typed is the beginning of all keys. */
function rangeFor(key: ByteText, isOneKey: boolean): KeyRange {
  if (key === "") return { start: "\0", end: "\0" };
  return { start: key, end: isOneKey ? "" : prefixEnd(key) };
}

function wireRange({ start, end }: KeyRange): { readonly key: string; readonly range_end: string } {
  return { key: btoa(start), range_end: btoa(end) };
}

function Affected({ role, directory: { users, moreUsers } }: Omit<PermitProps, "onClose">): JSX.Element {
  const words = useWords();
  const holders = users.filter(({ roles }) => roles.includes(role.name)).map(({ name }) => name);
  return (
    <p>
      {(holders.length > 0 || moreUsers === 0) && words.affected(holders.join(", "))}{" "}
      {moreUsers > 0 && words.mayAffectUnlisted(moreUsers)}
    </p>
  );
}
