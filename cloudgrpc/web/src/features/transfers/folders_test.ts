import { deepStrictEqual } from "node:assert";
import { ApiError } from "../../lib/api.ts";
import type { Drive, ExistingItem } from "../files/index.ts";
import { Folders } from "./folders.ts";

/** Create a fake drive containing the given paths. Paths that end in a slash are folders. */
function fakeDrive(...paths: string[]): Drive & { calls: string[]; paths: Set<string> } {
  const known = new Set(paths);
  const calls: string[] = [];
  return {
    calls,
    paths: known,
    find(folderId, names) {
      calls.push(`find ${folderId || "/"}`);
      const inFolder = [...known].filter((id) =>
        /^[^/]+\/?$/.test(id.slice(folderId.length)) && id.startsWith(folderId)
      );
      const found = inFolder.filter((id) => names.some((name) => id.startsWith(folderId + name)));
      return Promise.resolve(
        new Map(found.map((id): [string, ExistingItem] => {
          const isFolder = id.endsWith("/");
          return [id.slice(folderId.length).replace("/", ""), { id, isFolder, version: isFolder ? 0 : 3 }];
        })),
      );
    },
    create(folderId, name) {
      calls.push(`create ${folderId}${name}`);
      const id = `${folderId}${name}/`;
      if (known.has(id) || known.has(`${folderId}${name}`)) return Promise.reject(new ApiError("name_taken", "taken"));
      known.add(id);
      return Promise.resolve(id);
    },
  };
}

Deno.test("conflict check lists only existing folders, once each, and reports only files", async () => {
  const drive = fakeDrive("a/", "a/x.txt", "a/b/", "y.txt");
  const folders = new Folders("", drive);
  const taken = await folders.survey(["a/x.txt", "a/new.txt", "a/b/z.txt", "c/d/e.txt", "y.txt"], ["empty", "a/b"]);
  deepStrictEqual([...taken.keys()].sort(), ["a/x.txt", "y.txt"]);
  deepStrictEqual(taken.get("y.txt"), { id: "y.txt", isFolder: false, version: 3 });
  deepStrictEqual(drive.calls, ["find /", "find a/", "find a/b/"]);
  deepStrictEqual(await folders.idOf("a/b"), "a/b/");
  deepStrictEqual(drive.calls.length, 3);
});

Deno.test("folder creation creates each folder once, parents first", async () => {
  const drive = fakeDrive();
  const folders = new Folders("", drive);
  await Promise.all([folders.idOf("a/b"), folders.idOf("a/b"), folders.idOf("a/c"), folders.idOf("a")]);
  deepStrictEqual(drive.calls, ["create a", "create a/b", "create a/c"]);
});

Deno.test("folder creation reuses a folder that someone else has just created", async () => {
  const folders = new Folders("", fakeDrive("a/"));
  deepStrictEqual(await folders.idOf("a/b"), "a/b/");
});

Deno.test("folder creation adds a number if a file has the same name", async () => {
  const folders = new Folders("", fakeDrive("a"));
  deepStrictEqual(await folders.idOf("a"), "a (2)/");
});

Deno.test("folder creation recreates a deleted folder once its cache entry is cleared", async () => {
  const drive = fakeDrive("a/", "a/b/");
  const folders = new Folders("", drive);
  await folders.survey(["a/b/x.txt"]);
  drive.paths.clear();
  folders.forget("a/b");
  deepStrictEqual(await folders.idOf("a/b"), "a/b/");
  deepStrictEqual([...drive.paths], ["a/", "a/b/"]);
});

Deno.test("file name conflicts are resolved with the next available numbers", async () => {
  const folders = new Folders("", fakeDrive("a.txt", "a (2).txt", "b", "b (2)/"));
  deepStrictEqual(await folders.freeNames("", ["a.txt", "b", "a.txt"]), ["a (3).txt", "b (3)", "a (4).txt"]);
});
