/** What the page says, in the language of the person. */
import { signal } from "@preact/signals";
import { french, type Sentence, singular } from "./fr.ts";
import { withoutMarks } from "./marks.ts";

export type Language = "en" | "fr";
export { errorText } from "./errors.ts";
export type { Sentence };
export type Facts = Record<string, string | number>;

const STORED = "language";

export const language = signal<Language>(preferred());

function preferred(): Language {
  const chosen = globalThis.localStorage?.getItem(STORED);
  if (chosen === "en" || chosen === "fr") return chosen;
  const known = (navigator.languages ?? []).map((each) => each.slice(0, 2)).find((each) =>
    each === "en" || each === "fr"
  );
  return known === "fr" ? "fr" : "en";
}

export function choose(next: Language): void {
  localStorage.setItem(STORED, next);
  language.value = next;
}

/** Return a sentence in the current language, filled with facts. `facts.n` selects the form for one thing. */
export function t(english: Sentence, facts: Facts = {}): string {
  const isFrench = language.value === "fr";
  const one = typeof facts.n === "number" && new Intl.PluralRules(language.value).select(facts.n) === "one" &&
    singular[english];
  const words = one ? one[isFrench ? 1 : 0] : isFrench ? french[english] : english;
  return fill(words, facts);
}

/** Return a `t` that also knows further sentences, so that these load with the part that says them. */
export function translator<S extends string>(
  more: Record<S, string>,
): (english: S | Sentence, facts?: Facts) => string {
  return (english, facts = {}) =>
    english in more
      ? fill(language.value === "fr" ? more[english as S] : english, facts)
      : t(english as Sentence, facts);
}

/** Put facts into the places `{name}` of a sentence. Numbers are written as the language writes them. */
export function fill(words: string, facts: Record<string, unknown>): string {
  return words.replace(/\{(\w+)\}/g, (place, name) => {
    const fact = facts[name];
    if (typeof fact === "number") return new Intl.NumberFormat(language.value).format(fact);
    return fact === undefined ? place : withoutMarks(String(fact));
  });
}
