/** Errors as sentences for people. */
import { ApiError, type ErrorFacts } from "./api.ts";
import { frenchErrors, loadFrenchErrors } from "./bundles.ts";
import { day, duration } from "./format.ts";
import { fill, language } from "./language.ts";
import { withoutMarks } from "./marks.ts";
import { type Sentence, t } from "./words.ts";

/** Errors that the page says in simpler words than the server, which also speaks to programs. */
const SIMPLER: Record<string, (facts: ErrorFacts) => string> = {
  code_wrong: ({ left }) => t("That is not the code. {n} tries left.", { n: Number(left) }),
  code_spent: () => t("The code is no longer valid. We can send a new one."),
  too_many_codes: (facts) => SIMPLER.too_many_tries(facts),
  too_many_tries: ({ seconds }) => t("Too many tries. Try again in {time}.", { time: duration(Number(seconds)) }),
  not_invited: ({ email }) =>
    t("{mail} is not admitted here. Check the address, or ask the operator for an invitation.", {
      mail: String(email),
    }),
  name_taken: ({ name }) => t("“{name}” exists here already.", { name: String(name) }),
  not_found: () => t("This file or folder no longer exists."),
  folder_cycle: () => t("You cannot move a folder into itself."),
  drive_restored: () => t("The server is read-only for now. You can look and download."),
};
/** Fields of requests that a person fills in. */
const FIELDS: Record<string, (reason: string) => Sentence> = {
  email: () => "This is not an e-mail address.",
  share_with_email: (reason) => /own/.test(reason) ? "This is your own address." : "This is not an e-mail address.",
  addresses: (reason) =>
    /own/.test(reason)
      ? "This is your own address."
      : /more/.test(reason)
      ? "This list is too long. Paste up to 200 addresses."
      : "This is not an e-mail address.",
  otp: () => "The code has six digits.",
  full_name: () => "This name cannot be used.",
  filename: nameFault,
  folder_name: nameFault,
  new_name: nameFault,
};
const SIZE = /^([\d.]+) ([KMGTP]?B)$/;

/** Return a clear sentence in the person's language about any error. */
export function errorText(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("The server did not answer. Your files are safe.");
  const { code, facts, message } = error;
  const ofField = code === "invalid_field" && FIELDS[String(facts.field)];
  if (ofField) return t(ofField(String(facts.reason)));
  if (SIMPLER[code] && Object.keys(facts).length) return SIMPLER[code](facts);
  if (language.value === "en" && !code.startsWith("http_")) return withoutMarks(message);
  if (language.value === "fr") loadFrenchErrors(); // the language may have changed since the error came
  const french = frenchErrors.value?.[code];
  if (!french) return t("The server refused this ({code}).", { code });
  const ended = "ended" in facts
    ? ` ${t("Your paid storage ran out on {day}.", { day: day(`${facts.ended}T12:00`) })}`
    : "";
  const owner = "owner" in facts
    ? ` ${t("What is shared with you uses the storage of its owner, {owner}, not yours.")}`
    : "";
  const past = "trash" in facts ? ` ${t("The trash holds {trash}, and older versions hold {versions}.")}` : "";
  const unfinished = "uploads" in facts ? ` ${t("Unfinished uploads hold {uploads}.")}` : "";
  return fill(
    french + owner + ended + past + unfinished,
    Object.fromEntries(Object.entries(facts).map(([name, fact]) => [name, inFrench(fact)])),
  );
}

/** The server writes sizes in English, such as 1.5 GB. */
function inFrench(fact: string | number | boolean): unknown {
  const found = SIZE.exec(String(fact));
  return found ? `${found[1].replace(".", ",")} ${found[2].replace("B", "o")}` : fact;
}

function nameFault(reason: string): Sentence {
  if (/bytes/.test(reason)) return "This name is too long.";
  return /\//.test(reason) ? "A name cannot contain “/”." : "This name cannot be used.";
}
