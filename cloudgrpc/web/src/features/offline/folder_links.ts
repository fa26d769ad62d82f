/** Follow a folder's link without the server, which normally turns the ID in it into a path. */
import { type Address, pathTo } from "../../lib/router.ts";
import type { OfflineList } from "../files/index.ts";

/** Return the URL of the kept folder that a link names by its ID, unless the link already opens that folder. */
export function findKeptPath({ place, parts, query }: Address, lists: Map<string, OfflineList>): string | undefined {
  const [id, ...names] = place === "shared" ? parts : place === "files" ? [query.get("id") ?? ""] : [];
  const folder = id && [...lists.values()].find((list) => list.id === id);
  if (!folder) return;
  const linked = lists.get(place === "shared" ? pathTo(names, `/shared/${id}`) : pathTo(parts));
  if (linked && (place === "shared" || linked.id === id)) return;
  const path = pathTo([...folder.names, ...names], folder.base);
  return lists.has(path) ? path : undefined;
}
