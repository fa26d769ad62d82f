import { deepStrictEqual as equal } from "node:assert";
import { OWN_ROOT, toEntry } from "../entries.ts";
import { browserTest } from "../../../lib/testing/browser.ts";
import { followPhotos, type Sidecar, wouldReveal } from "./sidecars.ts";

function sidecar(filename: string, ...photoIds: string[]): Sidecar {
  return { ...toEntry({ fileId: filename, filename }, OWN_ROOT), photoIds };
}

browserTest("sidecar file follows only a moved photo, takes its new name, and is copied if shared", async () => {
  const sidecars = [sidecar("a.xmp", "a"), sidecar("b.json", "b"), sidecar("c.xmp", "c", "raw"), sidecar("d.xmp", "d")];
  const placed: unknown[] = [];
  const newNames = new Map([["a", ""], ["b", "b (2).jpg"], ["c", ""]]);
  const put = ({ id }: Sidecar, name: string, isCopy: boolean) => Promise.resolve(placed.push([id, name, isCopy]));
  await followPhotos(sidecars, "folder", newNames, put);
  equal(placed, [["a.xmp", "", false], ["b.json", "b (2).jpg.json", false], ["c.xmp", "", true]]);
});

for (const change of ["gained", "lost"]) {
  browserTest(`sidecar file is only held back by new readers (${change})`, async ({ gateway }) => {
    gateway.onRpc("SharingService/PreviewAccessChange", () => ({ [change]: { publicLinks: 1 } }));
    equal(await wouldReveal([sidecar("a.xmp", "a")], "folder"), change === "gained");
  });
}
