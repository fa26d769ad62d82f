import { deepStrictEqual } from "node:assert";
import {
  clearSelection,
  extendSelection,
  findByPrefix,
  moveFocus,
  NO_SELECTION,
  pruneSelection,
  type Selection,
  selectOnly,
  toggleSelection,
  withAllSelected,
} from "./selection.ts";

const order = ["a", "b", "c", "d", "e", "f"];
const selectedIds = (selection: Selection) => order.filter((id) => selection.picked.has(id)).join("");

Deno.test("Shift-click selects a range from the last click, and can shrink it again", () => {
  const wide = extendSelection(selectOnly("b"), order, "e");
  deepStrictEqual([
    selectedIds(wide),
    selectedIds(extendSelection(wide, order, "c")),
    selectedIds(extendSelection(wide, order, "a")),
  ], [
    "bcde",
    "bc",
    "ab",
  ]);
});

Deno.test("range selection keeps previously selected files", () => {
  const two = toggleSelection(selectOnly("a"), "d");
  const range = extendSelection(two, order, "f");
  deepStrictEqual([selectedIds(range), selectedIds(extendSelection(range, order, "e"))], ["adef", "ade"]);
});

Deno.test("checkbox click deselects a selected file", () => {
  deepStrictEqual(selectedIds(toggleSelection(withAllSelected(NO_SELECTION, order), "c")), "abdef");
});

Deno.test("arrow keys move focus without selecting, and Shift+arrow selects from there", () => {
  const there = moveFocus(moveFocus(moveFocus(NO_SELECTION, order, 1), order, 1), order, 1);
  deepStrictEqual([there.current, selectedIds(there)], ["c", ""]);
  const range = moveFocus(moveFocus(there, order, 1, true), order, 1, true);
  deepStrictEqual([range.current, selectedIds(range), selectedIds(moveFocus(range, order, -1, true))], [
    "e",
    "cde",
    "cd",
  ]);
  deepStrictEqual([moveFocus(range, order, Infinity).current, moveFocus(range, order, -Infinity).current], ["f", "a"]);
});

Deno.test("focus moves to the next row after a deletion, or the previous row at the end", () => {
  deepStrictEqual(
    pruneSelection(extendSelection(selectOnly("b"), order, "c"), order, new Set(["b", "c"])).current,
    "d",
  );
  deepStrictEqual(pruneSelection(selectOnly("f"), order, new Set(["f"])).current, "e");
  deepStrictEqual(pruneSelection(selectOnly("a"), ["a"], new Set(["a"])).current, "");
});

Deno.test("Escape clears the selection but keeps the focus", () => {
  const ended = clearSelection(selectOnly("d"));
  deepStrictEqual([selectedIds(ended), ended.current], ["", "d"]);
});

Deno.test("type-ahead jumps to a matching name, ignoring accents", () => {
  const entries = ["Été", "Elan", "Photo", "Plan"].map((name) => ({ id: name, name }));
  const at = (current: string) => ({ ...NO_SELECTION, current });
  deepStrictEqual(findByPrefix(at("Photo"), entries, "e"), "Été");
  deepStrictEqual(findByPrefix(at("Été"), entries, "e"), "Elan");
  deepStrictEqual(findByPrefix(at("Photo"), entries, "pl"), "Plan");
  deepStrictEqual(findByPrefix(at("Photo"), entries, "x"), undefined);
});
