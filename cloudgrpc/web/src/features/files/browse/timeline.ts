/** The photos by month, the newest first. The number of each month's photos is known long before the photos are. */
import type { Entry } from "../entries.ts";

export interface Month {
  /** "2024-03" */
  key: string;
  count: number;
  /** Its first photos. */
  entries: Entry[];
  /** How many of these were read since the photos were counted. The others stay until they are read again. */
  fresh: number;
  /** The page token after the fresh ones. */
  token: string;
}

/** Photos by their places, where 0 is the first one of `month`. They may reach into the months around it. */
export interface Range {
  month: string;
  from: number;
  to: number;
}

/** One request: the photos of the months from `newest` to `oldest`. */
export interface Read {
  newest: string;
  oldest: string;
  pageToken: string;
  pageSize: number;
}

const AHEAD = 60; // photos that a request brings beyond those that are needed
const MAX_PAGE = 1000;

export function unreadMonth(key: string, count: number): Month {
  return { key, count, entries: [], fresh: 0, token: "" };
}

/** "2024-03-15" */
export function dayOf({ media }: Entry): string {
  return media?.takenAt.slice(0, 10) ?? "";
}

export function monthOf(entry: Entry): string {
  return dayOf(entry).slice(0, 7);
}

/** Return the fields of ListPhotos for the months from `newest` to `oldest`. */
export function spanOf(newest: string, oldest = newest): { since: string; before: string } {
  const end = new Date(`${newest}-01T00:00:00Z`);
  end.setUTCMonth(end.getUTCMonth() + 1);
  return { since: `${oldest}-01T00:00:00Z`, before: end.toISOString() };
}

export function ofMonths(months: Month[]): { months: Month[]; entries: Entry[] } {
  return { months, entries: months.flatMap(({ entries }) => entries) };
}

export function countOf(months: Month[]): number {
  return startOf(months, "");
}

/** Return how many photos are newer than a month. */
export function startOf(months: Month[], key: string): number {
  return months.reduce((sum, month) => sum + (month.key > key ? month.count : 0), 0);
}

/** Return the place of a photo among all, also those that are not read. */
export function placeOf(months: Month[], entry: Entry): number {
  const key = monthOf(entry);
  return startOf(months, key) + (months.find((month) => month.key === key)?.entries.indexOf(entry) ?? 0);
}

/** Return newly counted months with the photos that are known of them. */
export function recounted(known: Month[], counted: Month[]): Month[] {
  const photos = new Map(known.map(({ key, entries }) => [key, entries]));
  return counted.map(({ key, count }) => {
    const entries = photos.get(key) ?? [];
    return { ...unreadMonth(key, Math.max(count, entries.length)), entries };
  });
}

/** Return the months after a change that alters or removes photos. */
export function rewritten(months: Month[], change: (entries: Entry[]) => Entry[]): Month[] {
  return months.map((month) => {
    const entries = change(month.entries);
    const fresh = change(month.entries.slice(0, month.fresh)).length;
    return { ...month, entries, fresh, count: month.count - month.entries.length + entries.length };
  }).filter(({ count }) => count);
}

/** Return the next request for a range, or undefined if all of it is fresh. */
export function nextRead(months: Month[], range: Range): Read | undefined {
  let start = -startOf(months, range.month);
  for (const [at, { key, count, fresh, token }] of months.entries()) {
    if (fresh < count && start + count > range.from && start + fresh < range.to) {
      const pageSize = Math.min(MAX_PAGE, range.to - start - fresh + AHEAD);
      const known = months.findIndex((month, later) => later > at && month.fresh);
      return { newest: key, oldest: months.at(known < 0 ? -1 : known - 1)!.key, pageToken: token, pageSize };
    }
    start += count;
  }
}

/** Return the months with the answer to a request. It corrects the counts, which may be older. */
export function withPage(months: Month[], read: Read, found: Entry[], token: string): Month[] {
  const ids = new Set(found.map(({ id }) => id));
  const all = new Map(
    rewritten(months, (known) => known.filter(({ id }) => !ids.has(id))).map((one) => [one.key, one]),
  );
  const counts = new Map(months.map(({ key, count }) => [key, count]));
  const last = token ? found.at(-1) : undefined;
  for (const key of new Set([...all.keys(), ...found.map(monthOf)])) {
    if (key > read.newest || key < (last ? monthOf(last) : read.oldest)) continue;
    const month = all.get(key) ?? unreadMonth(key, 0);
    const fresh = [...month.entries.slice(0, month.fresh), ...found.filter((entry) => monthOf(entry) === key)];
    const isOpen = last && key === monthOf(last);
    const entries = [...fresh, ...isOpen ? month.entries.slice(month.fresh).filter((one) => isOlder(one, last)) : []];
    const count = Math.max(entries.length, isOpen ? counts.get(key) ?? 0 : 0);
    all.set(key, { key, count, entries, fresh: fresh.length, token: isOpen ? token : "" });
  }
  return [...all.values()].filter(({ count }) => count).sort((one, other) => one.key < other.key ? 1 : -1);
}

function isOlder(one: Entry, other: Entry): boolean {
  return `${one.media?.takenAt} ${one.id}` < `${other.media?.takenAt} ${other.id}`;
}
