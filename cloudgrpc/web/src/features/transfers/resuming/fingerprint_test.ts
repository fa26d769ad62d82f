import { deepStrictEqual } from "node:assert";
import { fileFingerprint, isWebFingerprint } from "./fingerprint.ts";

const identity = { path: "Boutique/Reçu.jpg", size: 840_000, time: 1_796_000_000_000 };

Deno.test("fingerprint is the same regardless of the file name's Unicode normalisation", () => {
  const same = { ...identity, path: identity.path.normalize("NFD") };
  deepStrictEqual(fileFingerprint(same), fileFingerprint(identity));
  deepStrictEqual(isWebFingerprint(fileFingerprint(identity)), true);
});

Deno.test("fingerprint changes with the path, size or time", () => {
  const prints = new Set([fileFingerprint(identity)]);
  for (let n = 0; n < 20_000; n++) {
    prints.add(fileFingerprint({ ...identity, path: `Boutique/IMG_${n}.jpg` }));
    prints.add(fileFingerprint({ ...identity, size: n }));
    prints.add(fileFingerprint({ ...identity, time: n }));
  }
  deepStrictEqual(prints.size, 60_001);
});
