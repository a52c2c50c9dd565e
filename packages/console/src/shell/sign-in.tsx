import { isCurrent } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { Diagnosis } from "../cluster/diagnosis.js";
import { MembersTable } from "../cluster/members-table.js";
import { useConsole, useWords } from "../context.js";
import { messageOf } from "../gateway/gateway.js";
import { Notice } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import type { SignedOutReason } from "../session.js";

/** The password goes to the member and is forgotten; the token that comes back lives as long as the page. */
export function SignIn({ reason }: { readonly reason: SignedOutReason | undefined }): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  const { cluster, findings } = useCell(session.health.state);
  const certificateUser = useCell(session.certificateUser);
  const [error, setError] = useState<unknown>();
  const [isWaiting, setWaiting] = useState(false);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const data = new FormData(form);
    setWaiting(true);
    setError(undefined);
    try {
      await session.signIn(String(data.get("name")), String(data.get("password")));
    } catch (caught) {
      setError(caught);
      setWaiting(false);
    }
  };
  return (
    <main class="sign-in" id="main">
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void submit(event.currentTarget);
        }}
      >
        <h1>{words.signIn}</h1>
        <p>
          {reason === "expired" || reason === "outdated" || reason === "deleted"
            ? words.signInAgain[reason]
            : words.signInWhy}
        </p>
        {reason === "unknownCertificate" && (
          <Notice kind="past">{words.unknownCertificate(certificateUser ?? "")}</Notice>
        )}
        {reason === "commonName" && <Notice kind="bad">{words.advice.commonName}</Notice>}
        {api.isLeaderless && <Notice kind="past">{words.signInNeedsQuorum}</Notice>}
        <label class="field">
          <span>{words.user}</span>
          <input name="name" autocomplete="username" required spellcheck={false} />
        </label>
        <label class="field">
          <span>{words.password}</span>
          <input name="password" type="password" autocomplete="current-password" />
        </label>
        {error !== undefined && <Outcome>{messageOf(error)}</Outcome>}
        <button type="submit" class="button primary" disabled={isWaiting || reason === "commonName"}>
          {words.signIn}
        </button>
        {certificateUser !== undefined && reason !== "unknownCertificate" && (
          <button type="button" class="button" onClick={() => void session.useCertificate(certificateUser)}>
            {words.continueAs(certificateUser)}
          </button>
        )}
      </form>
      {cluster !== undefined && findings.some(isCurrent) && (
        <div class="cluster">
          <Diagnosis heading="h2" />
          <MembersTable state={cluster} />
        </div>
      )}
    </main>
  );
}
