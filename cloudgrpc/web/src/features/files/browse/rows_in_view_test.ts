import { deepStrictEqual } from "node:assert";
import { getVisibleRows, layOutRows } from "./rows_in_view.ts";

const view = { height: 800, rowHeight: 40, count: 10_000 };

Deno.test("virtual scrolling renders the visible rows plus a few above and below", () => {
  const [first, end] = getVisibleRows({ ...view, top: 40_000 });
  deepStrictEqual([first < 1000, end > 1020, end - first < 60], [true, true, true]);
  deepStrictEqual(getVisibleRows({ ...view, top: 0 })[0], 0);
  deepStrictEqual(getVisibleRows({ ...view, top: 400_000 })[1], 10_000);
});

Deno.test("virtual scrolling renders every row of a short list", () => {
  deepStrictEqual(getVisibleRows({ ...view, count: 100, top: 0 }), [0, 100]);
});

Deno.test("virtual scrolling keeps the same rows when scrolled by less than a row", () => {
  deepStrictEqual(getVisibleRows({ ...view, top: 40_010 }), getVisibleRows({ ...view, top: 40_030 }));
});

Deno.test("virtual scrolling preserves the list height and always renders the focused row", () => {
  for (const focused of [-1, 0, 3, 15, 99]) {
    const all = layOutRows([10, 20], 100, focused);
    deepStrictEqual(all.reduce((sum, piece) => sum + ("gap" in piece ? piece.gap : 1), 0), 100);
    deepStrictEqual(focused < 0 || all.some((piece) => "row" in piece && piece.row === focused), true);
  }
  deepStrictEqual(layOutRows([0, 3], 3, 1), [{ row: 0 }, { row: 1 }, { row: 2 }]);
});
