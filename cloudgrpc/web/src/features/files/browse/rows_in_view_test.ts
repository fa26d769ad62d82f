import { assertEquals } from "../../../lib/testing.ts";
import { pieces, rowsInView } from "./rows_in_view.ts";

const view = { height: 800, rowHeight: 40, count: 10_000 };

Deno.test("the rows in view are drawn, with some above and below", () => {
  const [first, end] = rowsInView({ ...view, top: 40_000 });
  assertEquals([first < 1000, end > 1020, end - first < 60], [true, true, true]);
  assertEquals(rowsInView({ ...view, top: 0 })[0], 0);
  assertEquals(rowsInView({ ...view, top: 400_000 })[1], 10_000);
});

Deno.test("a short list is drawn as a whole", () => {
  assertEquals(rowsInView({ ...view, count: 100, top: 0 }), [0, 100]);
});

Deno.test("scrolling by less than a row draws nothing anew", () => {
  assertEquals(rowsInView({ ...view, top: 40_010 }), rowsInView({ ...view, top: 40_030 }));
});

Deno.test("gaps and rows are as high as the list, wherever the focus is", () => {
  for (const focused of [-1, 0, 3, 15, 99]) {
    const all = pieces([10, 20], 100, focused);
    assertEquals(all.reduce((sum, piece) => sum + ("gap" in piece ? piece.gap : 1), 0), 100);
    assertEquals(focused < 0 || all.some((piece) => "row" in piece && piece.row === focused), true);
  }
  assertEquals(pieces([0, 3], 3, 1), [{ row: 0 }, { row: 1 }, { row: 2 }]);
});
