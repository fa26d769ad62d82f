/** Controls for changing the language. */
import type { JSX } from "preact";
import { choose, language, LANGUAGES, t } from "../lib/language.ts";

/** With two languages, a tap switches to the other one. With more, it opens a list. */
export function LanguageSwitch(): JSX.Element {
  const others = LANGUAGES.filter(({ code }) => code !== language.value);
  if (others.length !== 1) {
    return (
      <span class="button plain who languages">
        <span aria-hidden="true">{language.value.toUpperCase()}</span>
        <LanguageSelect />
      </span>
    );
  }
  const [{ code, name }] = others;
  const shown = code.toUpperCase();
  // Voice control needs the visible text to be part of the name.
  const label = `${name}, ${shown}`;
  return (
    <button type="button" class="button plain who" lang={code} aria-label={label} onClick={() => choose(code)}>
      {shown}
    </button>
  );
}

export function LanguageSelect({ id }: { id?: string }): JSX.Element {
  return (
    <select
      class="input"
      id={id}
      aria-label={t("Language")}
      value={language.value}
      onChange={(event) => choose(event.currentTarget.value)}
    >
      {LANGUAGES.map(({ code, name }) => <option key={code} value={code} lang={code}>{name}</option>)}
    </select>
  );
}
