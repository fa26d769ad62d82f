/** Sorting for lists of files and folders. */
import { naturalOrder } from "../../../lib/collation.ts";
import type { Entry } from "../entries.ts";

export type Column = "name" | "changed" | "size";
export interface SortOrder {
  column: Column;
  isDown: boolean;
}
export type Comparator = (one: Entry, other: Entry) => number;

export const BY_NAME: SortOrder = { column: "name", isDown: false };

/** Return the sort order after a click on a column header: the default direction first, then the reverse. */
export function nextSortOrder(order: SortOrder | null, column: Column): SortOrder {
  return { column, isDown: order?.column === column ? !order.isDown : column !== "name" };
}

/** Return a comparator that puts folders first, then sorts names naturally: "é" next to "e", 2 before 10. */
export function createComparator(): Comparator {
  const compare = naturalOrder();
  return (one, other) =>
    Number(other.isFolder) - Number(one.isFolder) || compare(one.name, other.name) || (one.id < other.id ? -1 : 1);
}

/**
 * Sort `fresh` by `compare`, reusing the order of `known`, which is already sorted.
 *
 * Only new and renamed entries are sorted, because comparing 10,000 names causes a noticeable delay.
 */
export function sortIncrementally(known: Entry[], fresh: Entry[], compare: Comparator): Entry[] {
  const left = new Map(fresh.map((entry) => [entry.id, entry]));
  const kept: Entry[] = [];
  for (const { id, name } of known) {
    const entry = left.get(id);
    if (entry?.name !== name) continue;
    kept.push(entry);
    left.delete(id);
  }
  return mergeSorted(kept, [...left.values()].sort(compare), compare);
}

/** Merge two sorted lists. */
export function mergeSorted(one: Entry[], other: Entry[], compare: Comparator): Entry[] {
  if (!one.length || !other.length) return one.length ? one : other;
  if (compare(one[one.length - 1], other[0]) < 0) return [...one, ...other];
  const all: Entry[] = [];
  let [left, right] = [0, 0];
  while (left < one.length && right < other.length) {
    all.push(compare(one[left], other[right]) < 0 ? one[left++] : other[right++]);
  }
  return [...all, ...one.slice(left), ...other.slice(right)];
}

/** Return name-sorted entries in the requested order, keeping folders first. */
export function sortEntries(byName: Entry[], { column, isDown }: SortOrder): Entry[] {
  const begin = byName.findIndex((entry) => !entry.isFolder);
  const files = begin < 0 ? [] : byName.slice(begin);
  const folders = begin < 0 ? byName : byName.slice(0, begin);
  return [...sortByColumn(folders, { column, isDown }), ...sortByColumn(files, { column, isDown })];
}

/** Put name matches before content matches, with the best of each first. */
export function rankSearchResults(sorted: Entry[]): Entry[] {
  const byName = sorted.filter(({ match }) => !match);
  const byContent = sorted.filter(({ match }) => match);
  byName.sort((one, other) => Number(!!one.isFoundByPath) - Number(!!other.isFoundByPath));
  byContent.sort((one, other) => (other.match?.score ?? 0) - (one.match?.score ?? 0));
  return [...byName, ...byContent];
}

function sortByColumn(byName: Entry[], { column, isDown }: SortOrder): Entry[] {
  if (column === "name") return isDown ? [...byName].reverse() : byName;
  const value = column === "size" ? (entry: Entry) => entry.size : (entry: Entry) => entry.modifiedAt.getTime();
  const sign = isDown ? -1 : 1;
  return [...byName].sort((one, other) => sign * (value(one) - value(other)));
}
