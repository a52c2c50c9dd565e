import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { useConsole, useWords } from "../context.js";
import { Icon } from "../parts/icon.js";
import type { Theme } from "../preferences.js";
import type { Language } from "../words.js";

/** Language, colours, and who is signed in. */
export function PreferenceMenu(): JSX.Element {
  const words = useWords();
  const { preferences, session, drafts } = useConsole();
  const access = useCell(session.access);
  const theme = useCell(preferences.theme);
  const language = useCell(preferences.language);
  const menu = useRef<HTMLDetailsElement>(null);
  useClosedFromOutside(menu);
  const themes: readonly Theme[] = ["system", "light", "dark"];
  const languages: readonly (readonly [Language, string])[] = [
    ["en", "English"],
    ["zh", "中文"],
  ];
  const signOut = (): void => {
    // Who signs in next is somebody else.
    drafts.clear();
    session.signOut();
  };
  return (
    <details class="menu" ref={menu}>
      <summary aria-label={access.kind === "signed-in" ? `${words.preferences}: ${access.user}` : words.preferences}>
        {access.kind === "signed-in" ? access.user : <Icon name="more" />}
      </summary>
      <div class="menu-body">
        <fieldset class="choices" aria-label={words.colours}>
          {themes.map((each) => (
            <button
              type="button"
              key={each}
              aria-pressed={each === theme}
              onClick={() => {
                preferences.theme.value = each;
              }}
            >
              {words.themes[each]}
            </button>
          ))}
        </fieldset>
        <fieldset class="choices" aria-label={words.language}>
          {languages.map(([each, name]) => (
            <button
              type="button"
              key={each}
              lang={each}
              aria-pressed={each === language}
              onClick={() => {
                preferences.language.value = each;
              }}
            >
              {name}
            </button>
          ))}
        </fieldset>
        {access.kind === "signed-in" && (
          <button type="button" class="button" onClick={signOut}>
            {session.isCertified ? words.signInAsOther : words.signOut}
          </button>
        )}
      </div>
    </details>
  );
}

function useClosedFromOutside(menu: { readonly current: HTMLDetailsElement | null }): void {
  useEffect(() => {
    const onClick = ({ target }: Event): void => {
      if (menu.current?.open && target instanceof Element && !menu.current.contains(target)) menu.current.open = false;
    };
    const onKeyDown = ({ key }: KeyboardEvent): void => {
      if (key === "Escape" && menu.current?.open) menu.current.open = false;
    };
    addEventListener("click", onClick);
    addEventListener("keydown", onKeyDown);
    return () => {
      removeEventListener("click", onClick);
      removeEventListener("keydown", onKeyDown);
    };
  }, [menu]);
}
