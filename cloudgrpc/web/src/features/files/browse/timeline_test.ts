import { deepStrictEqual } from "node:assert";
import { type Entry, OWN_ROOT, toEntry } from "../entries.ts";
import {
  applyCounts,
  createMonth,
  getMonthKey,
  getNextRequest,
  mergePage,
  type Month,
  type PhotoRange,
  toListingFields,
} from "./timeline.ts";

const ALL: PhotoRange = { month: "9999", from: 0, to: Infinity };

function makePhoto(month: number, number: number): Entry {
  const takenAt = new Date(Date.UTC(2024, month - 1, 1, 0, number)).toISOString().slice(0, 19);
  return toEntry({ fileId: `${month} ${number}`, media: { takenAt } }, OWN_ROOT);
}

function makePhotos(counts: Record<number, number>): Entry[] {
  return Object.entries(counts).flatMap(([month, length]) => Array.from({ length }, (_, at) => makePhoto(+month, at)));
}

function getSortKey(entry: Entry): string {
  return `${entry.media!.takenAt} ${entry.id}`;
}

function sortPhotos(photos: Entry[]): Entry[] {
  return photos.toSorted((one, other) => getSortKey(one) < getSortKey(other) ? 1 : -1);
}

function countByMonth(photos: Entry[]): Month[] {
  const keys = sortPhotos(photos).map(getMonthKey);
  return [...new Set(keys)].map((key) => createMonth(key, keys.filter((one) => one === key).length));
}

/** Simulate ListPhotos responses until the range is fully loaded. */
function loadRange(months: Month[], range: PhotoRange, photos: Entry[]): Month[] {
  for (let next, left = 20; (next = getNextRequest(months, range)); left--) {
    if (!left) throw new Error("The requests do not end.");
    const { newest, oldest, pageToken, pageSize } = next;
    const rest = sortPhotos(photos).filter((one) =>
      getMonthKey(one) <= newest && getMonthKey(one) >= oldest && (!pageToken || getSortKey(one) < pageToken)
    );
    months = mergePage(months, next, rest.slice(0, pageSize), rest[pageSize] ? getSortKey(rest[pageSize - 1]) : "");
  }
  return months;
}

function assertTimeline(months: Month[], photos: Entry[]): void {
  deepStrictEqual(toListingFields(months).entries.map(getSortKey), sortPhotos(photos).map(getSortKey));
  deepStrictEqual(months.map(({ count }) => count), countByMonth(photos).map(({ count }) => count));
}

Deno.test("timeline jump loads only photos near the target month, and the rest load later", () => {
  const photos = makePhotos({ 1: 2, 3: 1500, 4: 1, 8: 700 });
  const months = loadRange(countByMonth(photos), { month: "2024-03", from: 0, to: 20 }, photos);
  deepStrictEqual(months.map(({ entries }) => entries.length), [0, 0, 80, 0]);
  assertTimeline(loadRange(months, ALL, photos), photos);
});

Deno.test("timeline keeps loaded photos after a recount until they are reloaded", () => {
  const photos = makePhotos({ 3: 300, 8: 100 });
  const stale = applyCounts(loadRange(countByMonth(photos), ALL, photos), countByMonth(photos));
  assertTimeline(loadRange(stale, { month: "2024-03", from: 0, to: 10 }, photos), photos);
});

Deno.test("timeline shows each photo once after additions, deletions and date changes", () => {
  const before = makePhotos({ 1: 5, 3: 200, 8: 100 });
  const redated = { ...makePhoto(2, 0), id: "8 99" };
  const after = [...makePhotos({ 3: 150, 5: 3, 8: 99 }), redated];
  const stale = applyCounts(loadRange(countByMonth(before), ALL, before), countByMonth(before));
  assertTimeline(loadRange(stale, ALL, after), after);
  assertTimeline(loadRange(countByMonth(before), ALL, after), after);
});
