/**
 * Parse the date and media kind from a search query, such as "videos of Ada 14 June".
 *
 * Month names come from the browser, which knows them in every language. The other keywords come from the translations.
 */
import { fold } from "../../lib/collation.ts";
import type { PhotoFilter } from "../files/index.ts";

/**
 * The search keywords. `languages` contains tags such as "fr", with the user's language first. Each other field is a
 * string of synonyms.
 */
export interface Vocabulary {
  languages: string[];
  picture: string;
  video: string;
  screenshot: string;
  favourite: string;
  ignored: string;
}

const KINDS = ["picture", "video", "screenshot"] as const;
const MONTHS = 12;
const MAX_DAY = 31;
const MIN_MONTH_LETTERS = 3;
const YEAR = /^(19|20)\d\d$/;
const SMALL_NUMBER = /^\d\d?$/;
// Matches ordinals such as "14th" and "1er".
const ORDINAL = /\b(\d\d?)[a-z]{1,3}\b/g;

/** Return the possible interpretations of a query, most likely first. "June" could be a month or a person. */
export function parseSearch(typed: string, vocabulary: Vocabulary): PhotoFilter[] {
  const words = splitWords(fold(typed).replace(ORDINAL, "$1"));
  const take = (known: string) => extractWords(words, (word) => splitWords(known).includes(word)).length > 0;
  take(vocabulary.ignored);
  const kinds = KINDS.filter((kind) => take(vocabulary[kind]));
  const onlyFavourites = take(vocabulary.favourite);
  const date = extractDate(words, vocabulary.languages);
  const hasDate = !!(date.year || date.month);
  if (hasDate) take(dateFillerWords(vocabulary.languages));

  const literal = { search: { words: typed } };
  if (!hasDate && !kinds.length && !onlyFavourites) return [literal];
  const kind = kinds.length === 1 ? kinds[0] : "";
  return [{ onlyFavourites, search: { words: words.join(" "), kind, ...date } }, literal];
}

/** Remove the date parts from `words` and return them. Missing parts are 0. */
function extractDate(words: string[], languages: string[]): { year: number; month: number; day: number } {
  const yearAt = words.findIndex((word) => YEAR.test(word));
  const isYearFirst = yearAt >= 0 && yearAt < words.findIndex((word) => SMALL_NUMBER.test(word));
  const year = yearAt < 0 ? 0 : Number(words.splice(yearAt, 1)[0]);

  const calendars = languages.map(monthNames);
  const nameAt = words.findIndex((word) => matchMonth(word, calendars));
  const named = nameAt < 0 ? 0 : matchMonth(words.splice(nameAt, 1)[0], calendars);

  // Put the month first in `numbers`. A numeric date is read as day first, unless it starts with the year or isn't
  // valid that way.
  const numbers = words.filter((word) => SMALL_NUMBER.test(word)).map(Number);
  if (named) numbers.unshift(named);
  else if (!isYearFirst && numbers[1] <= MONTHS) numbers.reverse();
  const [month = 0, day = 0] = numbers;
  const isDate = numbers.length <= 2 && month >= 1 && month <= MONTHS && day <= MAX_DAY && !!(year || day);
  if (!isDate) return { year, month: named, day: 0 };
  extractWords(words, (word) => SMALL_NUMBER.test(word));
  return { year, month, day };
}

/**
 * Return the month (1 to 12) whose name starts with `word`, or 0 if there is none.
 *
 * Uses the first language in which exactly one month matches.
 */
function matchMonth(word: string, calendars: string[][][]): number {
  for (const months of calendars) {
    const named = months.filter((names) => names.includes(word));
    const begun = months.filter((names) => names.some((name) => name.startsWith(word)));
    const meant = named.length ? named : begun;
    if (meant.length === 1 && word.length >= MIN_MONTH_LETTERS) return months.indexOf(meant[0]) + 1;
  }
  return 0;
}

/** Return each month's name, both standalone and as used in a date. These differ in languages such as Polish. */
function monthNames(language: string): string[][] {
  const formats = [dateFormat(language, { month: "long" }), dateFormat(language, { dateStyle: "long" })];
  return Array.from({ length: MONTHS }, (_, month) => {
    const parts = formats.flatMap((format) => format.formatToParts(Date.UTC(2000, month)));
    return parts.filter(({ type }) => type === "month").flatMap(({ value }) => splitWords(value));
  });
}

/** Return the words that appear between the parts of a date, such as "de" in Portuguese. */
function dateFillerWords(languages: string[]): string {
  const parts = languages.flatMap((language) => dateFormat(language, { dateStyle: "long" }).formatToParts(0));
  return parts.filter(({ type }) => type === "literal").map(({ value }) => value).join(" ");
}

function dateFormat(language: string, options: Intl.DateTimeFormatOptions): Intl.DateTimeFormat {
  return new Intl.DateTimeFormat(language, { ...options, calendar: "gregory", timeZone: "UTC" });
}

function splitWords(text: string): string[] {
  return fold(text).match(/[\p{L}\p{M}]+|\p{N}+|\p{So}/gu) ?? [];
}

/** Remove the matching words from a list and return them. */
function extractWords(words: string[], isWanted: (word: string) => boolean): string[] {
  const taken = words.filter(isWanted);
  for (const word of taken) words.splice(words.indexOf(word), 1);
  return taken;
}
