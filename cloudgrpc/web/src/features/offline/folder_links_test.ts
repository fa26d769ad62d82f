import { deepStrictEqual as equal } from "node:assert";
import { pathTo } from "../../lib/router.ts";
import { OWN_ROOT } from "../files/index.ts";
import { findKeptPath } from "./folder_links.ts";

Deno.test("a folder's link opens the kept folder with that ID, whatever its path says", () => {
  const folders = [
    { id: "own", base: "/files", names: ["Maths"] },
    { id: "maths", base: "/shared/maths", names: [] },
    { id: "term", base: "/shared/maths", names: ["Term"] },
    { id: "week", base: "/shared/maths", names: ["Term", "Week"] },
  ].map((folder) => ({ ...OWN_ROOT, ...folder, path: pathTo(folder.names, folder.base), entries: [] }));
  const lists = new Map(folders.map((list) => [list.path, list]));
  const cases = {
    "/files?id=maths": "/shared/maths",
    "/files/Maths?id=maths": "/shared/maths",
    "/files?id=own": "/files/Maths",
    "/shared/term/Week": "/shared/maths/Term/Week",
    "/files/Maths?id=own": undefined,
    "/shared/maths/Term": undefined,
    "/files?id=other": undefined,
  };
  for (const [link, path] of Object.entries(cases)) {
    const { pathname, searchParams: query } = new URL(link, "https://drive.example.org");
    const [, place, ...parts] = pathname.split("/");
    equal(findKeptPath({ place, parts, query, path: link }, lists), path, link);
  }
});
