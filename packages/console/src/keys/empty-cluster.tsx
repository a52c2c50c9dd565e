import { shellWord } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { shellTools } from "../cluster/shell-tools.js";
import { useConsole, useWords } from "../context.js";
import { CopyButton } from "../parts/copy-button.js";
import { addressOf } from "../place.js";

/** What to do with a cluster in which nothing is yet. */
export function EmptyCluster({ onImport }: { readonly onImport: () => void }): JSX.Element {
  const words = useWords();
  const { session } = useConsole();
  const { cluster } = useCell(session.health.state);
  const isAuthEnabled = useCell(session.access).kind !== "open";
  // The port of `etcd console` takes no gRPC call.
  const member = cluster?.isProxied ? cluster.members.find(({ id }) => id === cluster.servedBy) : undefined;
  const endpoint = shellWord(member?.clientUrls[0] ?? location.origin);
  const command = `${shellTools({ isAuthEnabled, mayUseTls: false }).etcdctl(endpoint)} put greeting hello`;
  return (
    <article class="empty">
      <h1>{words.nothingYet}</h1>
      <p>{words.threeThings}</p>
      <ol>
        <li>
          <h2>{words.writeFirstKey}</h2>
          <p>{words.writeFirstKeyHere}</p>
          <a class="button primary" href={addressOf({ page: "new", prefix: "" })}>
            {words.newKey}
          </a>
        </li>
        <li>
          <h2>{words.useTerminal}</h2>
          <p>{words.useTerminalHow}</p>
          <div class="command">
            <code>{command}</code>
            <CopyButton text={command} />
          </div>
        </li>
        <li>
          <h2>{words.watchItLive}</h2>
          <p>{words.watchItLiveHow}</p>
          <a class="button" href={addressOf({ page: "live", prefix: "" })}>
            {words.watchAll}
          </a>
        </li>
      </ol>
      <div class="actions">
        <button type="button" class="button" onClick={onImport}>
          {words.importKeys}
        </button>
        <span class="quiet-text">{words.importFirst}</span>
      </div>
    </article>
  );
}
