import { deepStrictEqual } from "node:assert";
import { FIT, getMaxScale, panBy, zoomBy } from "./zoom.ts";

const SIZES = { width: 300, height: 200, stageWidth: 300, stageHeight: 400, maxScale: 8 };

Deno.test("zoom keeps the point under the finger in place", () => {
  const zoom = zoomBy(FIT, 4, { x: 100, y: 0 }, SIZES);
  deepStrictEqual(zoom, { scale: 4, x: -300, y: 0 });
  deepStrictEqual(zoomBy(zoom, 1 / 4, { x: 100, y: 0 }, SIZES), FIT);
});

Deno.test("zoom is clamped between fit-to-view and the maximum scale", () => {
  deepStrictEqual([zoomBy(FIT, .1, FIT, SIZES).scale, zoomBy(FIT, 100, FIT, SIZES).scale], [1, 8]);
  deepStrictEqual([getMaxScale(4000, 400), getMaxScale(100, 100)], [20, 4]);
});

Deno.test("panning can't move the image out of the viewport", () => {
  const zoom = zoomBy(FIT, 4, FIT, SIZES);
  deepStrictEqual(panBy(zoom, 9999, -9999, SIZES), { scale: 4, x: 450, y: -200 });
  deepStrictEqual(panBy(FIT, 50, 50, SIZES), FIT);
});
