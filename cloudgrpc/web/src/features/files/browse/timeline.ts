/** Photos grouped by month, newest first. Each month's photo count is known long before its photos are loaded. */
import type { Entry } from "../entries.ts";

export interface Month {
  /** The year and month, such as "2024-03". */
  key: string;
  count: number;
  /** The photos loaded so far, from the top of the month. */
  entries: Entry[];
  /** The number of `entries` fetched since the photos were last counted. The rest are kept until they're refetched. */
  fresh: number;
  /** The page token for the photos after the fresh ones. */
  token: string;
}

/** A range of photos by index, where 0 is the first photo in `month`. It may extend into neighbouring months. */
export interface PhotoRange {
  month: string;
  from: number;
  to: number;
}

/** A request for the photos in the months from `newest` to `oldest`. */
export interface MonthsRequest {
  newest: string;
  oldest: string;
  pageToken: string;
  pageSize: number;
}

const PREFETCH_COUNT = 60; // Extra photos to fetch beyond those needed.
const MAX_PAGE_SIZE = 1000;

export function createMonth(key: string, count: number): Month {
  return { key, count, entries: [], fresh: 0, token: "" };
}

/** Return the day a photo was taken, such as "2024-03-15". */
export function getDayKey({ media }: Entry): string {
  return media?.takenAt.slice(0, 10) ?? "";
}

export function getMonthKey(entry: Entry): string {
  return getDayKey(entry).slice(0, 7);
}

/** Return the ListPhotos request fields that cover the months from `newest` to `oldest`. */
export function getDateRange(newest: string, oldest = newest): { since: string; before: string } {
  const end = new Date(`${newest}-01T00:00:00Z`);
  end.setUTCMonth(end.getUTCMonth() + 1);
  return { since: `${oldest}-01T00:00:00Z`, before: end.toISOString() };
}

export function toListingFields(months: Month[]): { months: Month[]; entries: Entry[] } {
  return { months, entries: months.flatMap(({ entries }) => entries) };
}

export function countPhotos(months: Month[]): number {
  return countNewerPhotos(months, "");
}

/** Return the number of photos that are newer than the given month. */
export function countNewerPhotos(months: Month[], key: string): number {
  return months.reduce((sum, month) => sum + (month.key > key ? month.count : 0), 0);
}

/** Return a photo's index in the whole timeline, including photos that haven't been loaded. */
export function getPhotoIndex(months: Month[], entry: Entry): number {
  const key = getMonthKey(entry);
  return countNewerPhotos(months, key) + (months.find((month) => month.key === key)?.entries.indexOf(entry) ?? 0);
}

/** Return the newly counted months, keeping the photos already loaded for each. */
export function applyCounts(known: Month[], counted: Month[]): Month[] {
  const photos = new Map(known.map(({ key, entries }) => [key, entries]));
  return counted.map(({ key, count }) => {
    const entries = photos.get(key) ?? [];
    return { ...createMonth(key, Math.max(count, entries.length)), entries };
  });
}

/** Apply a change that modifies or removes photos, and return the updated months. */
export function updateMonths(months: Month[], change: (entries: Entry[]) => Entry[]): Month[] {
  return months.map((month) => {
    const entries = change(month.entries);
    const fresh = change(month.entries.slice(0, month.fresh)).length;
    return { ...month, entries, fresh, count: month.count - month.entries.length + entries.length };
  }).filter(({ count }) => count);
}

/** Return the next request needed to load a range, or undefined if the whole range is up to date. */
export function getNextRequest(months: Month[], range: PhotoRange): MonthsRequest | undefined {
  let start = -countNewerPhotos(months, range.month);
  for (const [at, { key, count, fresh, token }] of months.entries()) {
    if (fresh < count && start + count > range.from && start + fresh < range.to) {
      const pageSize = Math.min(MAX_PAGE_SIZE, range.to - start - fresh + PREFETCH_COUNT);
      const known = months.findIndex((month, later) => later > at && month.fresh);
      return { newest: key, oldest: months.at(known < 0 ? -1 : known - 1)!.key, pageToken: token, pageSize };
    }
    start += count;
  }
}

/** Merge a response into the months, and correct their counts, which may be out of date. */
export function mergePage(
  months: Month[],
  read: Pick<MonthsRequest, "newest" | "oldest">,
  found: Entry[],
  token: string,
): Month[] {
  const ids = new Set(found.map(({ id }) => id));
  const all = new Map(
    updateMonths(months, (known) => known.filter(({ id }) => !ids.has(id))).map((one) => [one.key, one]),
  );
  const counts = new Map(months.map(({ key, count }) => [key, count]));
  const last = token ? found.at(-1) : undefined;
  for (const key of new Set([...all.keys(), ...found.map(getMonthKey)])) {
    if (key > read.newest || key < (last ? getMonthKey(last) : read.oldest)) continue;
    const month = all.get(key) ?? createMonth(key, 0);
    const fresh = [...month.entries.slice(0, month.fresh), ...found.filter((entry) => getMonthKey(entry) === key)];
    const isOpen = last && key === getMonthKey(last);
    const entries = [...fresh, ...isOpen ? month.entries.slice(month.fresh).filter((one) => isOlder(one, last)) : []];
    const count = Math.max(entries.length, isOpen ? counts.get(key) ?? 0 : 0);
    all.set(key, { key, count, entries, fresh: fresh.length, token: isOpen ? token : "" });
  }
  return [...all.values()].filter(({ count }) => count).sort((one, other) => one.key < other.key ? 1 : -1);
}

function isOlder(one: Entry, other: Entry): boolean {
  return `${one.media?.takenAt} ${one.id}` < `${other.media?.takenAt} ${other.id}`;
}
