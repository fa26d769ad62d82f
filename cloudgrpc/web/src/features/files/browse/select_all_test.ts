import { deepStrictEqual as equal } from "node:assert";
import { browserTest, replaceGlobals, settle } from "../../../lib/testing/browser.ts";
import { getToastText } from "../../../ui/testing/dialogs.ts";
import { errorResponse, type FakeGateway } from "../../../lib/testing/fake_gateway.ts";
import { startRouter } from "../../../lib/router.ts";
import { planZips } from "../actions/download.ts";
import { OWN_ROOT, toEntry } from "../entries.ts";
import { listing, refresh, selectedEntries } from "./listing.ts";
import { NO_SELECTION, selection, selectOnly } from "./selection.ts";
import { selectWholeList } from "./whole_list.ts";

function makeFiles(from: number, to: number) {
  return Array.from({ length: to - from }, (_, at) => ({ fileId: `f${from + at}`, filename: `${from + at}.jpg` }));
}

function openList(path: string): void {
  const restore = replaceGlobals({ history: {} });
  startRouter(["files", "search", "photos"]);
  restore();
  listing.value = { ...OWN_ROOT, path, entries: [], isComplete: false };
  selection.value = NO_SELECTION;
}

/** Open a folder of 901 files whose first 200 have arrived. Return a function that sends the rest, or `failure`. */
async function openLoadingFolder(gateway: FakeGateway): Promise<(failure?: Response) => Promise<void>> {
  const rest = Promise.withResolvers<Response | undefined>();
  gateway.onRpc(
    "FileService/ListFiles",
    async ({ pageToken }) =>
      pageToken
        ? await rest.promise ?? { files: makeFiles(200, 901) }
        : { files: makeFiles(0, 200), nextPageToken: "2" },
  );
  openList("/");
  const loading = refresh();
  while (!listing.value.entries.length) await settle();
  return (failure) => {
    rest.resolve(failure);
    return loading;
  };
}

browserTest("Select all selects nothing until the whole folder has loaded", async ({ gateway }) => {
  const finish = await openLoadingFolder(gateway);
  const selecting = selectWholeList(listing.value.path);
  await settle();
  equal(selectedEntries.value.length, 0);
  await Promise.all([finish(), selecting]);
  equal(selectedEntries.value.length, 901);
});

browserTest("Select all gives way to a selection that the user makes in the meantime", async ({ gateway }) => {
  const finish = await openLoadingFolder(gateway);
  const selecting = selectWholeList(listing.value.path);
  selection.value = selectOnly("f1");
  await Promise.all([finish(), selecting]);
  equal(selectedEntries.value.length, 1);
});

browserTest("Select all says so if the rest of the folder fails to load", async ({ gateway }) => {
  const finish = await openLoadingFolder(gateway);
  await Promise.all([selectWholeList(listing.value.path), finish(errorResponse("internal", 500))]);
  equal([selection.value.picked.size, getToastText()], [0, "Couldn't load the whole list, so nothing was selected."]);
});

browserTest("Select all continues a search that stopped at its limit", async () => {
  let count = 0;
  async function* resume() {
    const entries = makeFiles(count, ++count).map((file) => toEntry(file, OWN_ROOT));
    yield { entries, about: { search: { contents: count < 3 ? "stopped" as const : "done" as const, resume } } };
  }
  openList("/search?q=a");
  listing.value = { ...listing.value, isComplete: true, search: { contents: "stopped", resume } };
  await selectWholeList(listing.value.path);
  equal(selectedEntries.value.length, 3);
});

Deno.test("a selection that is too large for one zip is split without losing anything", () => {
  const ids = makeFiles(0, 20_001).map(({ fileId }) => fileId);
  const zips = planZips(ids, "Photos").map((fields) => new URLSearchParams(fields));
  equal(zips.map((zip) => zip.get("name")), ["Photos 1-3", "Photos 2-3", "Photos 3-3"]);
  equal(zips.flatMap((zip) => zip.getAll("id")), ids);
});
