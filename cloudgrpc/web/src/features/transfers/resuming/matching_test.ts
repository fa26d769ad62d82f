import { deepStrictEqual } from "node:assert";
import { fileFingerprint } from "./fingerprint.ts";
import { matchFiles } from "./matching.ts";

const item = (path: string, size: number, time = 7) => ({ path, file: { size, lastModified: time } as File });
const previousUpload = (path: string, size: number, time = 7) => ({
  path,
  size,
  time,
  fingerprint: fileFingerprint({ path, size, time }),
});

Deno.test("upload resume matches unchanged files but not modified ones", () => {
  const [a, b] = [previousUpload("Boutique/a.jpg", 10), previousUpload("Boutique/b.jpg", 20)];
  const found = matchFiles([item("Boutique/a.jpg", 10), item("Boutique/b.jpg", 20, 8), item("Boutique/c.jpg", 1)], [
    a,
    b,
  ]);
  deepStrictEqual([...found.keys()], [a]);
});

Deno.test("upload resume matches individually selected files from a folder upload", () => {
  const a = previousUpload("Boutique/2026/a.jpg", 10);
  deepStrictEqual(matchFiles([item("a.jpg", 10)], [a]).get(a)?.path, "a.jpg");
  deepStrictEqual(matchFiles([item("a.jpg", 11)], [a]).size, 0);
});

Deno.test("upload resume matches an upload from another browser by fingerprint alone", () => {
  const a = { ...previousUpload("Boutique/a.jpg", 10), path: "a.jpg", time: 0 };
  deepStrictEqual(matchFiles([item("Boutique/a.jpg", 10)], [a]).size, 1);
});
