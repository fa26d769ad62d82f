import { assertEquals } from "../../../lib/testing.ts";
import { FIT, maxScaleOf, moved, zoomed } from "./zoom.ts";

const SIZES = { width: 300, height: 200, stageWidth: 300, stageHeight: 400, maxScale: 8 };

Deno.test("what is under the finger stays there", () => {
  const zoom = zoomed(FIT, 4, { x: 100, y: 0 }, SIZES);
  assertEquals(zoom, { scale: 4, x: -300, y: 0 });
  assertEquals(zoomed(zoom, 1 / 4, { x: 100, y: 0 }, SIZES), FIT);
});

Deno.test("a picture is never smaller than the stage, nor larger than useful", () => {
  assertEquals([zoomed(FIT, .1, FIT, SIZES).scale, zoomed(FIT, 100, FIT, SIZES).scale], [1, 8]);
  assertEquals([maxScaleOf(4000, 400), maxScaleOf(100, 100)], [20, 4]);
});

Deno.test("a picture cannot be moved out of the stage", () => {
  const zoom = zoomed(FIT, 4, FIT, SIZES);
  assertEquals(moved(zoom, 9999, -9999, SIZES), { scale: 4, x: 450, y: -200 });
  assertEquals(moved(FIT, 50, 50, SIZES), FIT);
});
