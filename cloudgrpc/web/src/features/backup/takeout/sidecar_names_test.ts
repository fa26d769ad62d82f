import { deepStrictEqual } from "node:assert";
import cases from "./sidecar_names.json" with { type: "json" };
import { generateSidecarNames } from "./sidecar_names.ts";

const isMatch = ([side, photo]: string[]) => [...generateSidecarNames(photo)].some(({ name }) => name === side);

Deno.test("sidecar matching pairs photos with the same sidecar files as the gateway", () => {
  deepStrictEqual([...cases.fitting, ...cases.fittingWithoutEnding].filter((pair) => !isMatch(pair)), []);
});

Deno.test("sidecar matching ignores the sidecar file of a similarly named photo", () => {
  deepStrictEqual(cases.notFitting.filter(isMatch), []);
});
