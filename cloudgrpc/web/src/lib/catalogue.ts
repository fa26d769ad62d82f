/**
 * Translate the server's codes and facts into the user's language. See cloudgrpc/base/catalogue.py for the template syntax.
 */
import { deployment, formatCommand } from "./commands.ts";
import { day, duration, formatList, money, shortDateTime, size } from "./format.ts";
import { fill, findTranslation } from "./language.ts";
import type { Coded } from "./rpc_types.ts";

/** The server's catalogues, as named in scripts/page_translations.py. */
type Catalogue = "error" | "fault" | "concern" | "problem" | "event" | "payment";
type EntryFacts = Record<string, unknown>;

/**
 * A fact (a value that fills a placeholder) can itself be a catalogue entry. For each catalogue, this lists the
 * catalogues in which to look up such facts.
 */
const NESTED_CATALOGUES: Partial<Record<Catalogue, Catalogue[]>> = {
  error: ["fault"],
  concern: ["problem"],
  event: ["problem", "concern", "payment"],
  payment: ["payment"],
};

const PLACEHOLDER = /\{(\w+)(?::([^{}]+))?\}/g;
const OPTIONAL_PART = /\[([^\[\]]*\{[^\[\]]*)\]/g;
const REMEDY = /\{remedy:(\w+)\}/g;
const COMMAND = "cloudgrpc";
const CONDITION = /^(if$|unless$|=)/;
const FORMATS: Record<string, (fact: never, facts: EntryFacts) => string> = {
  // An object is listed by its keys, as in Python.
  list: (items: object) => formatList(Array.isArray(items) ? items.map(String) : Object.keys(items)),
  size,
  money: (amount: number, { currency }) => money(amount, currency as string | undefined),
  totals: (totals: Record<string, number>) => Object.keys(totals).map((code) => money(totals[code], code)).join(" + "),
  duration,
  day: (micros: number) => day(new Date(micros / 1000)),
  minute: (micros: number) => shortDateTime(new Date(micros / 1000)),
  time: (text: string) => shortDateTime(new Date(text)),
  date: (text: string) => day(`${text}T12:00`),
};

/** Translate one of an entry's texts. If there's no translation, the caller shows the server's English. */
export function translateCoded(
  catalogue: Catalogue,
  coded: Coded | undefined,
  field: "words" | "customer" | "hint" = "words",
): string | undefined {
  const translateNested = (entry: Coded) =>
    NESTED_CATALOGUES[catalogue]?.map((nested) => translateCoded(nested, entry)).find(Boolean);
  const facts = JSON.parse(coded?.facts || "{}", (name, fact) => name && fact?.code ? translateNested(fact) : fact);
  const template = findTranslation(`${field}:${catalogue}:${coded?.code}`, facts);
  return template && renderTemplate(template, facts);
}

/** Fill a template with facts. Returns undefined if a fact is missing or invalid, so that the English is shown. */
export function renderTemplate(template: string, facts: EntryFacts): string | undefined {
  const applies = (part: string) => findPlaceholders(part).every(([name, form]) => isConditionMet(facts[name], form));
  // A remedy without a translation stays in the text, where it counts as a missing fact.
  const getRemedy = (place: string, name: string) =>
    findTranslation(`remedy:${name}:${deployment.value.installation}`, facts) ?? place;
  const text = template.replace(REMEDY, getRemedy).replace(OPTIONAL_PART, (_, part) => applies(part) ? part : "");
  if (!findPlaceholders(text).every(([name, form]) => name in facts || form === "unless")) return undefined;

  // Insert the facts last and in a single pass, so that user input is never treated as a placeholder.
  try {
    return text.replace(PLACEHOLDER, (_, name, form = "") => {
      if (name === COMMAND) return formatCommand(form, facts);
      if (CONDITION.test(form)) return "";
      return FORMATS[form]?.(facts[name] as never, facts) ?? fill(`{${name}}`, facts);
    });
  } catch {
    return undefined;
  }
}

/** Check whether a placeholder's condition allows its optional part to be shown. */
function isConditionMet(fact: unknown, form = ""): boolean {
  if (form.startsWith("=")) return String(fact) === form.slice(1);
  const isEmpty = Array.isArray(fact) ? !fact.length : !fact;
  return isEmpty === (form === "unless");
}

function findPlaceholders(text: string): string[][] {
  return [...text.matchAll(PLACEHOLDER)].flatMap(([, name, form]) =>
    name === COMMAND ? [...form.matchAll(/\$(\w+)/g)].map((fact) => [fact[1]]) : [[name, form]]
  );
}
