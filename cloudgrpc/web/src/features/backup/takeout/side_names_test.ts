import { assertEquals } from "../../../lib/testing.ts";
import cases from "./side_names.json" with { type: "json" };
import { sideNamesOf } from "./side_names.ts";

const fits = ([side, photo]: string[]) => [...sideNamesOf(photo)].some(({ name }) => name === side);

Deno.test("a photo finds its side file, as at the gateway", () => {
  assertEquals([...cases.fitting, ...cases.fittingWithoutEnding].filter((pair) => !fits(pair)), []);
});

Deno.test("a photo does not take the side file of a similar name", () => {
  assertEquals(cases.notFitting.filter(fits), []);
});
