/** The frame around all pages. */

import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { AccessPage } from "../access/access-page.js";
import { showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { ClusterPage } from "../cluster/cluster-page.js";
import { useConsole, useWords } from "../context.js";
import { KeysPage } from "../keys/keys-page.js";
import { LeasesPage } from "../leases/leases-page.js";
import { LivePage } from "../live/live-page.js";
import { LoadPage } from "../load/load-page.js";
import { Mark } from "../parts/icon.js";

import { addressOf, home, type Place } from "../place.js";
import type { Words } from "../words.js";
import { HealthStatus, StaleNotice } from "./health-status.js";
import { Outcomes, UndoDialog } from "./outcomes.js";
import { PreferenceMenu } from "./preference-menu.js";
import { RevisionControl } from "./revision-control.js";
import { SignIn } from "./sign-in.js";

export function App(): JSX.Element {
  const { api, session, whereabouts } = useConsole();
  const access = useCell(session.access);
  const place = useCell(whereabouts.place);
  const isStale = useCell(session.health.state).error !== undefined;
  const generation = useCell(api.generation);
  const words = useWords();
  const at = "at" in place ? place.at : undefined;
  const title = access.kind === "signed-out" ? words.signIn : titleOf(place, words);
  useEffect(() => {
    document.title = `${title} – etcd`;
  }, [title]);
  return (
    <>
      {" "}
      <div class={`app${at === undefined ? "" : " in-past"}${isStale ? " stale" : ""}`}>
        <a class="skip" href="#main">
          {words.skip}
        </a>
        <header class="bar">
          <a class="brand" href={addressOf(home)}>
            <Mark />
            <span>etcd</span>
          </a>
          {access.kind !== "signed-out" && <Pages place={place} />}
          <HealthStatus />
          <div class="bar-end">
            {(access.kind === "open" || access.kind === "signed-in") && <RevisionControl place={place} />}
            <PreferenceMenu />
          </div>
        </header>
        <div class="banners">
          <StaleNotice place={place} />
          <Outcomes />
        </div>
        {access.kind === "signed-out" ? (
          <SignIn reason={access.reason} />
        ) : access.kind === "unknown" ? (
          <Connecting />
        ) : (
          // A page starts afresh when authentication is switched or the cluster is restored.
          <Page key={`${access.kind} ${generation}`} place={place} />
        )}
      </div>
      {access.kind !== "signed-out" && <UndoDialog key={generation} />}
    </>
  );
}

/** Until a member responds, it is not known whether the user has to sign in. */
function Connecting(): JSX.Element {
  const words = useWords();
  const { cluster, error } = useCell(useConsole().session.health.state);
  return cluster !== undefined || error !== undefined ? (
    <ClusterPage />
  ) : (
    <main class="page" id="main">
      <p class="quiet-text">{words.connecting}</p>
    </main>
  );
}

function titleOf(place: Place, words: Words): string {
  if (place.page === "key") return showKey(place.key);
  if (place.page === "folder") return place.prefix === "" ? words.keys : showKey(place.prefix);
  return place.page === "new" ? words.newKey : words[place.page];
}

function Pages({ place }: { readonly place: Place }): JSX.Element {
  const words = useWords();
  const isKeys = place.page === "folder" || place.page === "key" || place.page === "new";
  const links = [
    { label: words.keys, to: home, isCurrent: isKeys },
    { label: words.live, to: { page: "live", prefix: "" } as const, isCurrent: place.page === "live" },
    { label: words.leases, to: { page: "leases" } as const, isCurrent: place.page === "leases" },
    { label: words.cluster, to: { page: "cluster" } as const, isCurrent: place.page === "cluster" },
    { label: words.load, to: { page: "load" } as const, isCurrent: place.page === "load" },
    { label: words.access, to: { page: "access" } as const, isCurrent: place.page === "access" },
  ];
  return (
    <nav class="pages" aria-label={words.pages}>
      {links.map(({ label, to, isCurrent }) => (
        <a key={label} href={addressOf(to)} {...(isCurrent ? { "aria-current": "page" as const } : {})}>
          {label}
        </a>
      ))}
    </nav>
  );
}

function Page({ place }: { readonly place: Place }): JSX.Element {
  switch (place.page) {
    case "live":
      return <LivePage prefix={place.prefix} />;
    case "leases":
      return <LeasesPage />;
    case "access":
      return <AccessPage />;
    case "load":
      return <LoadPage />;
    case "cluster":
      return <ClusterPage />;
    case "folder":
    case "key":
    case "new":
      return <KeysPage place={place} />;
  }
}
