/** What all parts of the page share. */

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { type Cell, useCell } from "./basics/cell.js";
import type { Api } from "./gateway/api.js";
import type { Drafts } from "./keys/draft.js";
import type { Whereabouts } from "./place.js";
import type { Preferences } from "./preferences.js";
import type { Session } from "./session.js";
import type { Undo } from "./transfer/undo.js";
import { type Words, wordsIn } from "./words.js";

/** What an action of several steps has done so far. */
export interface Summary {
  /** It is true if the action stops here. */
  readonly text: string;
  readonly doneCount: number;
  readonly undo?: Undo | undefined;
}

export interface ActionOutcome {
  readonly title: string;
  readonly isComplete: boolean;
  readonly error: unknown;
  readonly summary: Summary | undefined;
}

export interface Console {
  /** The cluster's, when the page was opened; 0 until it is known. */
  readonly openedRevision: Cell<number>;
  readonly api: Api;
  readonly session: Session;
  readonly whereabouts: Whereabouts;
  readonly preferences: Preferences;
  readonly drafts: Drafts;
  /** Outcomes of writes that are shown above the page until they are dismissed. */
  readonly outcomes: Cell<readonly ActionOutcome[]>;
  /** The outcome whose undo is being previewed or written. */
  readonly undoing: Cell<ActionOutcome | undefined>;
}

export const ConsoleContext = createContext<Console | undefined>(undefined);

export function useConsole(): Console {
  const context = useContext(ConsoleContext);
  if (context === undefined) throw new Error("drawn outside of the page");
  return context;
}

/** In the user's language. */
export function useWords(): Words {
  return wordsIn(useCell(useConsole().preferences.language));
}
