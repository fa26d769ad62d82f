import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { fetchCreatedAccess, findEndingAccess } from "./leaver.ts";

const TEAM = { team: "design", name: "Design", folderId: "all" };
const CREATED = { keys: [{ name: "Backup" }], links: [{ path: "/Design/Clients" }, { path: "/Design/Clients 2" }] };
const CLIENTS = { fileId: "clients", path: "/Design/Clients" };

Deno.test("removal from a team ends all keys and folder links, and from a subfolder only the links in it", () => {
  equal(findEndingAccess(TEAM, CREATED, { removed: [{ fileId: "all" }] }), CREATED);
  equal(findEndingAccess(TEAM, CREATED, { removed: [CLIENTS] }), { keys: [], links: [CREATED.links[0]] });
  const stillAnEditor = { removed: [CLIENTS], keptAbove: [{ permission: "write" }] };
  equal(findEndingAccess(TEAM, CREATED, stillAnEditor), { keys: [], links: [] });
});

browserTest("a disabled leaver's suspended links are listed, so that they can be kept", async ({ gateway }) => {
  const link = { creatorEmail: "ben@example.org", endsWithCreator: true };
  const suspended = { ...link, state: "suspended", isCreatorGone: true };
  gateway.onRoute("POST /api/teams/design/AuthService/ListAccessKeys", () => Response.json({}));
  const links = [suspended, { ...suspended, until: "2020-01-01T00:00:00Z" }, { ...link, state: "suspended" }];
  links.push({ ...suspended, isSuspendedByMove: true } as typeof suspended);
  gateway.onRoute("POST /api/teams/design/SharingService/ListLinks", () => Response.json({ links }));
  equal((await fetchCreatedAccess(TEAM, link.creatorEmail)).links, [suspended]);
});
