/** Build search URLs. */

// `from` is the URL of the folder where the search began, or "/photos". `here` limits the search to that folder.
export const FIELDS = ["q", "type", "date", "from", "here"] as const;

/** Return the URL of the search in `query` with some changes. "" removes a filter. */
export function searchUrl(query: URLSearchParams, changes: { [name in typeof FIELDS[number]]?: string }): string {
  const fields = FIELDS.map((name) => [name, changes[name] ?? query.get(name) ?? ""]);
  return `/search?${new URLSearchParams(fields.filter(([, value]) => value))}`;
}
