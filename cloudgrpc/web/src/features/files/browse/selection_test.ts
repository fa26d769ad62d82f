import { assertEquals } from "../../../lib/testing.ts";
import { all, extended, moved, none, NOTHING, only, type Selection, toggled, typed, without } from "./selection.ts";

const order = ["a", "b", "c", "d", "e", "f"];
const picked = (selection: Selection) => order.filter((id) => selection.picked.has(id)).join("");

Deno.test("shift selects from the last click, and can be made smaller again", () => {
  const wide = extended(only("b"), order, "e");
  assertEquals([picked(wide), picked(extended(wide, order, "c")), picked(extended(wide, order, "a"))], [
    "bcde",
    "bc",
    "ab",
  ]);
});

Deno.test("a range keeps what was selected before it", () => {
  const two = toggled(only("a"), "d");
  const range = extended(two, order, "f");
  assertEquals([picked(range), picked(extended(range, order, "e"))], ["adef", "ade"]);
});

Deno.test("a second click on the checkbox takes a file out", () => {
  assertEquals(picked(toggled(all(NOTHING, order), "c")), "abdef");
});

Deno.test("arrows move without selecting, and shift selects from where they stopped", () => {
  const there = moved(moved(moved(NOTHING, order, 1), order, 1), order, 1);
  assertEquals([there.current, picked(there)], ["c", ""]);
  const range = moved(moved(there, order, 1, true), order, 1, true);
  assertEquals([range.current, picked(range), picked(moved(range, order, -1, true))], ["e", "cde", "cd"]);
  assertEquals([moved(range, order, Infinity).current, moved(range, order, -Infinity).current], ["f", "a"]);
});

Deno.test("after a deletion the focus goes to the next row, and at the end to the one before", () => {
  assertEquals(without(extended(only("b"), order, "c"), order, new Set(["b", "c"])).current, "d");
  assertEquals(without(only("f"), order, new Set(["f"])).current, "e");
  assertEquals(without(only("a"), ["a"], new Set(["a"])).current, "");
});

Deno.test("Escape ends the selection, not the place", () => {
  const ended = none(only("d"));
  assertEquals([picked(ended), ended.current], ["", "d"]);
});

Deno.test("typing goes to a name, without regard to accents", () => {
  const entries = ["Été", "Elan", "Photo", "Plan"].map((name) => ({ id: name, name }));
  const at = (current: string) => ({ ...NOTHING, current });
  assertEquals(typed(at("Photo"), entries, "e"), "Été");
  assertEquals(typed(at("Été"), entries, "e"), "Elan");
  assertEquals(typed(at("Photo"), entries, "pl"), "Plan");
  assertEquals(typed(at("Photo"), entries, "x"), undefined);
});
