/** Format sizes, dates and durations in the user's language. */
import { ENGLISH, inContext, language, type Message, t, translate } from "./language.ts";

const UNITS = [
  inContext("unit", "B"),
  inContext("unit", "KB"),
  inContext("unit", "MB"),
  inContext("unit", "GB"),
  inContext("unit", "TB"),
  inContext("unit", "PB"),
];
const CFA_FRANCS: Record<string, Message> = { XAF: inContext("currency", "XAF"), XOF: inContext("currency", "XOF") };
const DAY_MS = 86_400_000;

/** Format a size, such as "1.84 GB" or "48.5 KB". See `round_size` in core/units.py for the rounding rule. */
export function size(bytes: number | string | undefined): string {
  const value = Number(bytes ?? 0);
  const roundTo = (unit: number) => {
    const exact = Math.abs(value) / 1024 ** unit;
    const scale = unit > 2 && exact < 10 ? 100 : 10;
    return Math.floor(exact * scale + 0.5) / scale;
  };
  let unit = 0;
  while (unit < UNITS.length - 1 && (unit < 2 ? roundTo(unit) >= 1024 : roundTo(unit) > 1000)) unit++;
  const format = cachedFormat("size", () => new Intl.NumberFormat(language.value, { useGrouping: false }));
  return `${format.format(Math.sign(value) * roundTo(unit))}\u00a0${translate(UNITS[unit])}`;
}

/** Format an amount, such as "1,500 KES" or a fee of "0.20 XAF". The default currency is XAF. */
export function money(amount: number | string | undefined, currency: string | undefined): string {
  const value = Number(amount ?? 0);
  const digits = value.toLocaleString(language.value, { minimumFractionDigits: Number.isInteger(value) ? 0 : 2 });
  return `${digits}\u00a0${currencyName(currency)}`;
}

/** Return a currency's code, or the localised name for either CFA franc. */
export function currencyName(currency = "XAF"): string {
  return CFA_FRANCS[currency] ? translate(CFA_FRANCS[currency]) : currency;
}

/** Format how long a tier lasts, such as "forever", "1 month", "1 year" or "90 days". */
export function planLength(days = 0): string {
  if (!days) return t("forever");
  const unit = days === 30 ? "month" : days === 365 ? "year" : "day";
  return (unit === "day" ? days : 1).toLocaleString(language.value, { style: "unit", unit, unitDisplay: "long" });
}

/** Format a date as "Today 14:20" or "11 Dec", adding the year if it isn't the current one. */
export function shortDate(date: Date | string | undefined, now = new Date()): string {
  const day = new Date(date ?? "");
  if (isNaN(day.getTime())) return "";
  if (day.toDateString() === now.toDateString()) return t("Today {time}", { time: time(day) });
  return formatDate(day, {
    day: "numeric",
    month: "short",
    ...(day.getFullYear() !== now.getFullYear() && { year: "numeric" }),
  });
}

/** Format a date and time as "Today 14:20" or "11 Dec 19:40". */
export function shortDateTime(date: Date): string {
  return date.toDateString() === new Date().toDateString() ? shortDate(date) : `${shortDate(date)} ${time(date)}`;
}

/** Format a date in full, such as "11 December 2026". Use this for dates that we promise to the user. */
export function day(date: Date | string): string {
  return formatDate(new Date(date), { day: "numeric", month: "long", year: "numeric" });
}

/** Format a timestamp as the value of a datetime-local input. */
export function localInput(ms: number): string {
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** Format a time, such as "14:20". */
export function time(date: Date): string {
  return formatDate(date, { hour: "2-digit", minute: "2-digit" });
}

/** Format a date in the user's language. */
export function formatDate(date: Date, options: Intl.DateTimeFormatOptions): string {
  return dateFormat(options).format(date);
}

export function dateFormat(options: Intl.DateTimeFormatOptions): Intl.DateTimeFormat {
  return cachedFormat(options, () => new Intl.DateTimeFormat(locale(), options));
}

/** Format a list, such as "a, b and c". */
export function formatList(items: string[]): string {
  return new Intl.ListFormat(locale()).format(items);
}

/** Return the locale. English uses en-GB, which puts the day before the month and has a 24-hour clock. */
function locale(): string {
  return language.value === ENGLISH ? "en-GB" : language.value;
}

const formats = new Map<string, unknown>();

/**
 * Return a cached formatter.
 *
 * Creating a formatter is much slower than using one, and a scrolling list formats hundreds of values a second.
 */
function cachedFormat<T>(options: unknown, create: () => T): T {
  const key = language.value + JSON.stringify(options);
  if (!formats.has(key)) formats.set(key, create());
  return formats.get(key) as T;
}

/** Return the number of whole days until a date, or 0 if it has passed. */
export function daysLeft(date: string | undefined, now: number): number {
  return Math.max(0, Math.ceil((Date.parse(date ?? "") - now) / DAY_MS)) || 0;
}

export function daysBetween(from: string | undefined, to: string | undefined): number {
  return Math.round((Date.parse(to ?? "") - Date.parse(from ?? "")) / DAY_MS) || 0;
}

/** Format a countdown as "0:24" if it's under an hour, or as "1:02:09" otherwise. */
export function countdown(seconds: number): string {
  const left = Math.max(0, Math.ceil(seconds));
  const [h, m, s] = [Math.floor(left / 3600), Math.floor(left / 60) % 60, left % 60];
  return h ? `${h}:${twoDigits(m)}:${twoDigits(s)}` : `${m}:${twoDigits(s)}`;
}

/** Format an approximate duration, such as "40 s", "6 min" or "3 h". */
export function duration(seconds: number): string {
  const [value, unit] = seconds < 60
    ? [seconds, "second"]
    : seconds < 3600
    ? [seconds / 60, "minute"]
    : seconds < 48 * 3600
    ? [seconds / 3600, "hour"]
    : [seconds / 86400, "day"];
  return new Intl.NumberFormat(language.value, { style: "unit", unit, unitDisplay: "short", maximumFractionDigits: 0 })
    .format(Math.max(1, Math.round(value)));
}

function twoDigits(value: number): string {
  return String(value).padStart(2, "0");
}
