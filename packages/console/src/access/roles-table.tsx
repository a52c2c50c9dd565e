/** Roles, and the keys that each permits to read or write. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { type ByteText, parseKey, prefixEnd, showKey } from "../basics/bytes.js";
import type { KeyRange } from "../basics/ranges.js";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { Icon } from "../parts/icon.js";
import { useRechecked } from "../parts/use-rechecked.js";
import { type Directory, type Role, readDirectory } from "./directory.js";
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
  switch (task.kind) {
    case "add":
      return (
        <ActionDialog
          title={words.addRole}
          confirm={words.addRole}
          act={async (form) => void (await api.write("auth/role/add", { name: textIn(form, "name") }))}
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
    case "revoke":
      return <Remove role={task.role} permission={task.permission} directory={directory} onClose={onClose} />;
    case "delete":
      return <Remove role={task.role} directory={directory} onClose={onClose} />;
  }
}

/** Revokes one permission, or deletes the role with all of them. */
function Remove({
  role: { name },
  permission,
  directory,
  onClose,
}: PermitProps & { readonly permission?: Permission }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const lossIn = (each: Directory): Loss => ({
    permissions: (each.roles.find((role) => role.name === name)?.permissions ?? []).filter(
      ({ range }) =>
        permission === undefined || (range.start === permission.range.start && range.end === permission.range.end),
    ),
    ...holdersOf(name, each),
  });
  const [first] = useState(directory);
  const [loss, recheck] = useRechecked(lossIn(first));
  const act = async (_: FormData, signal: AbortSignal): Promise<void> => {
    recheck(lossIn(await readDirectory(api, undefined, signal)));
    if (permission === undefined) await api.write("auth/role/delete", { role: name });
    else await api.write("auth/role/revoke", { role: name, ...wireRange(permission.range) });
  };
  const [title, confirm] = permission ? [words.revoke, words.revoke] : [words.deleteRole(name), words.delete];
  return (
    <ActionDialog isDangerous {...{ title, confirm, act, onClose }}>
      <ul class="ranges">
        {loss.permissions.map(({ type, range }) => (
          <li key={`${range.start}-${range.end}`}>
            {words.permissionKinds[type]} <RangeName range={range} />
          </li>
        ))}
      </ul>
      <Affected {...loss} />
    </ActionDialog>
  );
}

interface Holders {
  readonly holders: readonly string[];
  /** Users that are not listed, and may hold the role. */
  readonly moreUsers: number;
}

interface Loss extends Holders {
  readonly permissions: readonly Permission[];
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
      <Affected {...holdersOf(role.name, directory)} />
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

function holdersOf(role: string, { users, moreUsers }: Directory): Holders {
  return { holders: users.filter(({ roles }) => roles.includes(role)).map(({ name }) => name), moreUsers };
}

function Affected({ holders, moreUsers }: Holders): JSX.Element {
  const words = useWords();
  return (
    <p>
      {(holders.length > 0 || moreUsers === 0) && words.affected(holders.join(", "))}{" "}
      {moreUsers > 0 && words.mayAffectUnlisted(moreUsers)}
    </p>
  );
}
