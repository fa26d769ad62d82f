import { deepStrictEqual as equal } from "node:assert";
import { findDuplicates, type Photo } from "./missing_files.ts";

function makePhoto(path: string, content: string): Photo {
  const item = { key: path, path, file: new File([content], path), isConfirmed: true };
  return { item, state: "absent", mark: "", checksum: `checksum of ${content}`, twins: [] };
}

Deno.test("backup skips a duplicate, but not a different photo of the same size", async () => {
  const photos = [makePhoto("cat.jpg", "cat"), makePhoto("dog.jpg", "dog"), makePhoto("dog again.jpg", "dog")];
  await findDuplicates(photos);
  equal(photos.map(({ state }) => state), ["absent", "absent", "twin"]);
  equal(photos[1].twins, [photos[2]]);
});
