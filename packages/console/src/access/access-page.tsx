/** Who may see and change what: of everybody for who has the root role, of oneself for all others. */

import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { useConsole, useWords } from "../context.js";
import { Failure } from "../parts/notice.js";
import { usePolled } from "../parts/use-polled.js";
import { AuthSwitch } from "./auth-switch.js";
import { type Directory, readDirectory } from "./directory.js";
import { RangeList } from "./range-list.js";
import { RolesTable } from "./roles-table.js";
import { UsersTable } from "./users-table.js";

export function AccessPage(): JSX.Element {
  const words = useWords();
  const { session } = useConsole();
  const { isRoot } = useCell(session.rights);
  return (
    <main class="access page" id="main">
      <h1>{words.access}</h1>
      {isRoot ? <Everybody /> : <OwnRights />}
    </main>
  );
}

function Everybody(): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const {
    value: directory,
    error,
    again,
  } = usePolled<Directory>((before, signal) => readDirectory(api, before, signal), { pauseMs: 3000 }, [api]);
  const failure = error !== undefined && <Failure error={error} retry={again} />;
  if (directory === undefined) return failure || <p class="quiet-text">{words.loading}</p>;
  return (
    <>
      {failure}
      <AuthSwitch directory={directory} />
      <UsersTable directory={directory} onChanged={again} />
      <RolesTable directory={directory} onChanged={again} />
    </>
  );
}

function OwnRights(): JSX.Element {
  const words = useWords();
  const { readable, writable } = useCell(useConsole().session.rights);
  return (
    <dl class="own-rights">
      <dt>{words.mayRead}</dt>
      <dd>
        <RangeList ranges={readable} />
      </dd>
      <dt>{words.mayWrite}</dt>
      <dd>
        <RangeList ranges={writable} />
      </dd>
    </dl>
  );
}
