/** Fetch the results for a search URL, such as /search?q=lease+2024&type=pdf&date=30d. */
import { call, paginate, type Requests } from "../../../lib/api.ts";
import { fold } from "../../../lib/collation.ts";
import { serverNow } from "../../../lib/session.ts";
import { type Entry, fromFoundEntry } from "../entries.ts";

type Criteria = Requests["FileService/SearchFiles"];

// A folder's name matches everything in it, so fetching all results could use megabytes of mobile data.
const FIRST_RESULTS = 200;
const PAGE = 1000;
const DAY_MS = 86_400_000;

/** Return the URL of the search in `query` with some changes. "" removes a filter. */
export function searchUrl(query: URLSearchParams, changes: { q?: string; type?: string; date?: string }): string {
  const fields = (["q", "type", "date"] as const).map((name) => [name, changes[name] ?? query.get(name) ?? ""]);
  return `/search?${new URLSearchParams(fields.filter(([, value]) => value))}`;
}

/** Search the user's drive and the items shared with them. */
export async function* readSearchResults(
  query: URLSearchParams,
): AsyncGenerator<{ entries: Entry[]; about: { hasMoreResults: boolean } }> {
  const [text, type, date] = ["q", "type", "date"].map((name) => query.get(name) ?? "");
  const isPattern = text.includes("*");
  const words = isPattern ? [] : fold(text).split(/[\s,/]+/);
  const criteria: Criteria = {
    ...isPattern ? { name: text } : { words: text },
    ...type === "folder" ? { kind: type } : { category: type },
    ...parsePeriod(date),
    withShares: true,
    // This also excludes the photos' .json sidecar files, so turn it off when searching for .json files. Such a search
    // can't match a hidden photo.
    withoutHiddenPhotos: !/\.json$/i.test(text),
    pageSize: query.has("all") ? PAGE : FIRST_RESULTS,
  };
  // An item that moves during the search can be on two pages.
  const seen = new Set<string>();
  for await (const page of paginate((pageToken) => call("FileService/SearchFiles", { ...criteria, pageToken }))) {
    const entries = (page.found ?? []).map(fromFoundEntry).filter(({ id }) => !seen.has(id) && seen.add(id));
    for (const entry of entries) entry.isFoundByPath = !words.every((word) => fold(entry.name).includes(word));
    const hasMoreResults = !!page.nextPageToken && !query.has("all") && seen.size >= FIRST_RESULTS;
    yield { entries, about: { hasMoreResults } };
    if (hasMoreResults) return;
  }
}

/** Parse a date filter: "7d" for the last seven days, "2025" for a year, or "before-2025". */
function parsePeriod(period: string): Criteria {
  const [, days, before, year] = period.match(/^(?:(\d{1,4})d|(before-)?([12]\d{3}))$/) ?? [];
  if (days) return { newerThan: new Date(serverNow() - Number(days) * DAY_MS).toISOString() };
  if (!year) return {};
  const endOf = (number: number) => new Date(new Date(number + 1, 0).getTime() - 1).toISOString();
  const start = endOf(Number(year) - 1);
  return before ? { olderThan: start } : { newerThan: start, olderThan: endOf(Number(year)) };
}
