/** The person's language, and how sentences are translated into it. */
import { signal } from "@preact/signals";
import { withoutMarks } from "./marks.ts";

export type Language = "en" | "fr";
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
export type Translate<Sentence, Given = Facts> = (english: Sentence, facts?: Given) => string;

/**
 * Return a `t` that knows further sentences than `outer`. English is the key, so a missing sentence is a type error.
 * `singular`: the forms for one thing, by the sentence for several.
 */
export function translator<Own extends string, Outer extends string, Given extends Partial<Facts>>(
  outer: Translate<Outer, Given>,
  french: Record<Own, string>,
  singular: { [Plural in NoInfer<Own>]?: Bilingual } = {},
): Translate<Own | Outer, Given> {
  return (english, facts) => {
    if (!(english in french)) return outer(english as Outer, facts);
    const forOne = singular[english as Own];
    const isOne = forOne && new Intl.PluralRules(language.value).select(Number(facts?.n)) === "one";
    return fill(inLanguage(isOne ? forOne : [english, french[english as Own]]), facts ?? {});
  };
}

/** Put facts into the places `{name}` of a sentence. Numbers are written as the language writes them. */
export function fill(words: string, facts: Record<string, unknown>): string {
  return words.replace(/\{(\w+)\}/g, (place, name) => {
    const fact = facts[name];
    if (typeof fact === "number") return new Intl.NumberFormat(language.value).format(fact);
    return fact === undefined ? place : withoutMarks(String(fact));
  });
}

/** A text with its French. */
export type Bilingual = readonly [english: string, french: string];

export function inLanguage([english, french]: Bilingual): string {
  return language.value === "fr" ? french : english;
}
