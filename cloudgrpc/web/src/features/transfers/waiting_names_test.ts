import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../lib/testing/browser.ts";
import type { ExistingItem } from "../files/index.ts";
import type { Folders } from "./folders.ts";
import { addToList, getUploads, removeFromList } from "./list.ts";
import { prepareUploads } from "./preflight.ts";
import { newUpload, type Upload } from "./upload.ts";

/** Add a scan to the list, as its own batch for a shared folder that is empty on the server. */
function addScan(content: string, folderId = "class"): Upload {
  const folders = { survey: () => Promise.resolve(new Map()) } as unknown as Folders;
  const file = new File([content], "Scan.pdf", { lastModified: 1 });
  const upload = newUpload({ file, path: file.name }, { target: { folderId, path: `/shared/${folderId}` }, folders });
  addToList([upload]);
  return upload;
}

browserTest("different files with one name that wait for the same folder get different names", async () => {
  const uploads = [addScan("first"), addScan("the second"), addScan("elsewhere", "office")];
  await Promise.all(uploads.map((upload) => prepareUploads(upload.batch, [upload])));
  equal(uploads.map(({ name }) => name), ["Scan.pdf", "Scan (2).pdf", "Scan.pdf"]);
  removeFromList(getUploads());
});

browserTest("upload doesn't avoid the name of an earlier one that has since been deleted", async () => {
  const earlier = addScan("first");
  await prepareUploads(earlier.batch, [earlier]);
  earlier.state = "done";
  const later = addScan("the second");
  await prepareUploads(later.batch, [later]);
  equal(later.name, "Scan.pdf");
  removeFromList(getUploads());
});

browserTest("waiting upload is numbered even if the one with its name arrives first", async () => {
  const [first, second] = [addScan("first"), addScan("the second")];
  const surveyed = Promise.withResolvers<Map<string, ExistingItem>>();
  second.batch.folders.survey = () => surveyed.promise;
  const preparing = prepareUploads(second.batch, [second]);
  await prepareUploads(first.batch, [first]);
  first.state = "done";
  surveyed.resolve(new Map([["Scan.pdf", { id: "first", version: 1 } as ExistingItem]]));
  await preparing;
  equal([second.name, second.expectedVersion], ["Scan (2).pdf", first.expectedVersion]);
  removeFromList(getUploads());
});
