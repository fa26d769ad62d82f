/** What the console says. It also knows the drive's sentences, but the drive does not load these. */
import { ApiError } from "../../lib/api.ts";
import { moment, size } from "../../lib/format.ts";
import {
  errorText as driveErrorText,
  type Facts,
  fill,
  language,
  type Sentence as DriveSentence,
  t as driveText,
} from "../../lib/words.ts";
import { num } from "./api.ts";
import { french, singular } from "./fr.ts";
import { frenchErrors, frenchReasons } from "./server_fr.ts";

type Own = keyof typeof french;
export type Sentence = Own | DriveSentence;

export function t(english: Sentence, facts: Partial<Facts> = {}): string {
  if (!(english in french)) return driveText(english as DriveSentence, facts as Facts);
  const isOne = new Intl.PluralRules(language.value).select(Number(facts.n)) === "one";
  const forms = isOne && singular[english as Own] || [english, french[english as Own]];
  return fill(forms[language.value === "fr" ? 1 : 0], facts);
}

/** Without a translation, an operator is better served by the server's English than by a code. */
export function errorText(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("The gateway did not answer.");
  if (language.value === "fr" && frenchErrors[error.code]) return fill(frenchErrors[error.code], error.facts);
  const text = driveErrorText(error);
  return text.includes(`(${error.code})`) && error.message || text;
}

/** Translate the server's reason for the state of a node or a payment, if it is a known one. */
export function reasonText(reason = ""): string {
  if (language.value === "en") return reason;
  return frenchReasons.reduce((text, [pattern, words]) => text.replace(pattern, words), reason);
}

export function count(value: string | number | undefined): string {
  return num(value).toLocaleString(language.value);
}

export function money(amount: string | number | undefined): string {
  return `${count(amount)}\u00a0XAF`;
}

export function percent(share = 0): string {
  return share.toLocaleString(language.value, { style: "percent" });
}

export function sizeOf(used: string | number | undefined, all: string | number | undefined): string {
  return t("{done} of {all}", { done: size(used), all: size(all) });
}

export function dated(at: string | undefined): string {
  return at ? moment(new Date(at)) : t("never");
}
