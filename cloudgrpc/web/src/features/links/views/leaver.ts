/** Find the team's access keys and links that stop working when their creator loses access. */
import type { AccessKeyInfo, LinkInfo, ShareEntry } from "../../../lib/rpc_types.ts";
import { callAs, type Team } from "../../../lib/teams.ts";
import { fetchLinks, isWorking } from "../links.ts";

export interface CreatedAccess {
  keys: AccessKeyInfo[];
  links: LinkInfo[];
}

export async function fetchCreatedAccess(team: Team, email: string | undefined): Promise<CreatedAccess> {
  const [{ keys = [] }, { links }] = await Promise.all([
    callAs(team, "AuthService/ListAccessKeys", {}),
    fetchLinks({ team }),
  ]);
  // An admin has usually disabled a leaver's account already, which suspends their links.
  const isEnding = (link: LinkInfo) =>
    link.endsWithCreator && !link.isSuspendedByMove &&
    isWorking(link.isCreatorGone && link.state === "suspended" ? { ...link, state: "active" } : link);
  return {
    keys: keys.filter(({ creatorEmail, state }) => creatorEmail === email && state === "active"),
    links: links.filter((link) => (link.resumedByEmail || link.creatorEmail) === email && isEnding(link)),
  };
}

/** Return the part of what a person created that ends with the `removed` shares, if they keep those in `keptAbove`. */
export function findEndingAccess(
  team: Team,
  created: CreatedAccess,
  { removed = [], keptAbove = [] }: { removed?: ShareEntry[]; keptAbove?: ShareEntry[] },
): CreatedAccess {
  if (removed.some(({ fileId }) => fileId === team.folderId)) return created;
  if (keptAbove.some(({ permission }) => permission === "write")) return { keys: [], links: [] };
  const isRemoved = (link: LinkInfo) => removed.some(({ path }) => path && `${link.path}/`.startsWith(`${path}/`));
  return { keys: [], links: created.links.filter(isRemoved) };
}
