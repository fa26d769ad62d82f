import { assertEquals } from "../../../lib/testing.ts";
import { fingerprintOf } from "./fingerprint.ts";
import { match } from "./matching.ts";

const item = (path: string, size: number, time = 7) => ({ path, file: { size, lastModified: time } as File });
const earlier = (path: string, size: number, time = 7) => ({
  path,
  size,
  time,
  fingerprint: fingerprintOf({ path, size, time }),
});

Deno.test("the same files are found again, changed ones are not", () => {
  const [a, b] = [earlier("Boutique/a.jpg", 10), earlier("Boutique/b.jpg", 20)];
  const found = match([item("Boutique/a.jpg", 10), item("Boutique/b.jpg", 20, 8), item("Boutique/c.jpg", 1)], [a, b]);
  assertEquals([...found.keys()], [a]);
});

Deno.test("files of a folder may be chosen one by one", () => {
  const a = earlier("Boutique/2026/a.jpg", 10);
  assertEquals(match([item("a.jpg", 10)], [a]).get(a)?.path, "a.jpg");
  assertEquals(match([item("a.jpg", 11)], [a]).size, 0);
});

Deno.test("an upload of another browser is found by its fingerprint alone", () => {
  const a = { ...earlier("Boutique/a.jpg", 10), path: "a.jpg", time: 0 };
  assertEquals(match([item("Boutique/a.jpg", 10)], [a]).size, 1);
});
