/** Load timeline photos as they come into view or are selected. Other lists are always loaded in full. */
import { errorText } from "../../../lib/errors.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { type Entry, entryBelow, OWN } from "../entries.ts";
import { listing, reads, show, shown, shownIds } from "./listing.ts";
import { photoFilterAt } from "./photo_filter.ts";
import { photoCall } from "./reading.ts";
import { all, extended, selection, withAll } from "./selection.ts";
import { countOf, dayOf, monthOf, nextRead, ofMonths, placeOf, type Range, spanOf, withPage } from "./timeline.ts";

let last: Promise<unknown> = Promise.resolve();
let inView: Range | undefined;

/** Load the range that's now in view, replacing any pending load for the previous range. */
export function want(range: Range): void {
  inView = range;
  load(() => inView === range && range).catch(() => {}); // Retried on the next scroll or on reconnecting.
}

export function selectAll(): Promise<void> {
  return select(() => ({ month: "9999", from: 0, to: Infinity }), () => all(selection.value, shownIds.value));
}

/** Select all photos in a month, or deselect them if they're all already selected. */
export function selectMonth(key: string): Promise<void> {
  return selectWhere([key], (entry) => monthOf(entry) === key, true);
}

/** Select all photos from the same days as `entries`. With `toggles`, deselect them if they're all selected. */
export function selectDays(entries: Entry[], toggles = false): Promise<void> {
  const days = new Set(entries.map(dayOf));
  return selectWhere([...new Set(entries.map(monthOf))], (entry) => days.has(dayOf(entry)), toggles);
}

/** Select from the anchor to this entry, including any photos in between that haven't been loaded yet. */
export function extendTo(entry: Entry): void {
  const { months, entries } = listing.value;
  const anchor = entries.find(({ id }) => id === selection.value.anchor);
  const extend = () => extended(selection.value, shownIds.value, entry.id);
  selection.value = extend();
  if (!months || !anchor) return;
  const [from, to] = [placeOf(months, anchor), placeOf(months, entry)].sort((one, other) => one - other);
  const isWanted = () => selection.value.current === entry.id && selection.value.picked.size > 0;
  select(() => isWanted() && { month: "9999", from, to }, () => isWanted() ? extend() : selection.value);
}

function selectWhere(keys: string[], isMeant: (entry: Entry) => boolean, toggles: boolean): Promise<void> {
  const unread = () => {
    const month = listing.value.months?.find(({ key, count, fresh }) => keys.includes(key) && fresh < count);
    return !!month && { month: month.key, from: 0, to: month.count };
  };
  return select(unread, () => withAll(selection.value, shown.value.filter(isMeant).map(({ id }) => id), toggles));
}

async function select(needed: () => Range | false, selected: () => typeof selection.value): Promise<void> {
  const { path, months } = listing.value;
  try {
    if (months) await load(() => listing.value.path === path && needed());
    if (listing.value.path === path) selection.value = selected();
  } catch (error) {
    toast(errorText(error));
  }
}

/**
 * Fetch photos until the range returned by `needed` is up to date.
 *
 * Requests run one at a time, so that none is made twice.
 */
function load(needed: () => Range | false): Promise<void> {
  const loading = last.then(async () => {
    while (true) {
      const [{ months, path, shared }, range, counted] = [listing.value, needed(), reads.value];
      const read = months && range && nextRead(months, range);
      if (!read) return;
      const filter = photoFilterAt(path);
      const { found = [], nextPageToken = "" } = await photoCall(filter)("FileService/ListPhotos", {
        ...spanOf(read.newest, read.oldest),
        ...filter,
        joinLivePhotos: true,
        pageToken: read.pageToken,
        pageSize: read.pageSize,
      });
      // If the list changed during the request, the response may be older than what's shown.
      if (counted !== reads.value || months !== listing.value.months) continue;
      const entries = found.map((one) => entryBelow(one, shared?.top ?? OWN, shared?.depth ?? 0));
      const corrected = withPage(months, read, entries, nextPageToken);
      show({ ...ofMonths(corrected), ...countOf(corrected) !== countOf(months) && { isMiscounted: true } });
    }
  });
  last = loading.catch(() => {});
  return loading;
}
