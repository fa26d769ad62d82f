import { assertEquals } from "../../../lib/testing.ts";
import { type Entry, entryOf, OWN } from "../entries.ts";
import { type Month, monthOf, nextRead, ofMonths, type Range, recounted, unreadMonth, withPage } from "./timeline.ts";

const ALL: Range = { month: "9999", from: 0, to: Infinity };

function photo(month: number, number: number): Entry {
  const takenAt = new Date(Date.UTC(2024, month - 1, 1, 0, number)).toISOString().slice(0, 19);
  return entryOf({ fileId: `${month} ${number}`, media: { takenAt } }, OWN);
}

function drive(counts: Record<number, number>): Entry[] {
  return Object.entries(counts).flatMap(([month, length]) => Array.from({ length }, (_, at) => photo(+month, at)));
}

function keyOf(entry: Entry): string {
  return `${entry.media!.takenAt} ${entry.id}`;
}

function sorted(photos: Entry[]): Entry[] {
  return photos.toSorted((one, other) => keyOf(one) < keyOf(other) ? 1 : -1);
}

function counted(photos: Entry[]): Month[] {
  const keys = sorted(photos).map(monthOf);
  return [...new Set(keys)].map((key) => unreadMonth(key, keys.filter((one) => one === key).length));
}

/** Simulate ListPhotos responses until the range is fully loaded. */
function read(months: Month[], range: Range, photos: Entry[]): Month[] {
  for (let next, left = 20; (next = nextRead(months, range)); left--) {
    if (!left) throw new Error("The requests do not end.");
    const { newest, oldest, pageToken, pageSize } = next;
    const rest = sorted(photos).filter((one) =>
      monthOf(one) <= newest && monthOf(one) >= oldest && (!pageToken || keyOf(one) < pageToken)
    );
    months = withPage(months, next, rest.slice(0, pageSize), rest[pageSize] ? keyOf(rest[pageSize - 1]) : "");
  }
  return months;
}

function check(months: Month[], photos: Entry[]): void {
  assertEquals(ofMonths(months).entries.map(keyOf), sorted(photos).map(keyOf));
  assertEquals(months.map(({ count }) => count), counted(photos).map(({ count }) => count));
}

Deno.test("a jump reads only what is around its month, and the rest fills in later", () => {
  const photos = drive({ 1: 2, 3: 1500, 4: 1, 8: 700 });
  const months = read(counted(photos), { month: "2024-03", from: 0, to: 20 }, photos);
  assertEquals(months.map(({ entries }) => entries.length), [0, 0, 80, 0]);
  check(read(months, ALL, photos), photos);
});

Deno.test("known photos stay after a new count until they are read again", () => {
  const photos = drive({ 3: 300, 8: 100 });
  const stale = recounted(read(counted(photos), ALL, photos), counted(photos));
  check(read(stale, { month: "2024-03", from: 0, to: 10 }, photos), photos);
});

Deno.test("photos that were added, deleted or dated anew since the count are each shown once", () => {
  const before = drive({ 1: 5, 3: 200, 8: 100 });
  const redated = { ...photo(2, 0), id: "8 99" };
  const after = [...drive({ 3: 150, 5: 3, 8: 99 }), redated];
  const stale = recounted(read(counted(before), ALL, before), counted(before));
  check(read(stale, ALL, after), after);
  check(read(counted(before), ALL, after), after);
});
