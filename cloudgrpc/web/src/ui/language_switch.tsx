/** The button that changes the language. */
import type { JSX } from "preact";
import { choose, language } from "../lib/language.ts";

export function LanguageSwitch(): JSX.Element {
  const [next, name] = language.value === "en" ? ["fr", "Français"] as const : ["en", "English"] as const;
  return (
    <button type="button" class="button plain who" lang={next} aria-label={name} onClick={() => choose(next)}>
      {next.toUpperCase()}
    </button>
  );
}
