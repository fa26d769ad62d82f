import { assertEquals } from "../../../lib/testing.ts";
import { fingerprintOf, isOurs } from "./fingerprint.ts";

const about = { path: "Boutique/Reçu.jpg", size: 840_000, time: 1_796_000_000_000 };

Deno.test("the same file has the same fingerprint, however its name is encoded", () => {
  const same = { ...about, path: about.path.normalize("NFD") };
  assertEquals(fingerprintOf(same), fingerprintOf(about));
  assertEquals(isOurs(fingerprintOf(about)), true);
});

Deno.test("another path, size or time gives another fingerprint", () => {
  const prints = new Set([fingerprintOf(about)]);
  for (let n = 0; n < 20_000; n++) {
    prints.add(fingerprintOf({ ...about, path: `Boutique/IMG_${n}.jpg` }));
    prints.add(fingerprintOf({ ...about, size: n }));
    prints.add(fingerprintOf({ ...about, time: n }));
  }
  assertEquals(prints.size, 60_001);
});
