import { deepStrictEqual } from "node:assert";
import { anchorAt, anchorOffset, computeLayout, trackToOffset } from "./layout.ts";

const MONTHS = Array.from({ length: 120 }, (_, at) => ({
  key: `${2025 - Math.floor(at / 12)}-${String(12 - at % 12).padStart(2, "0")}`,
  count: at === 7 ? 30_000 : 1,
}));

Deno.test("timeline scrubber can reach every month, even next to a very large one", () => {
  const layout = computeLayout(MONTHS, 390, 48);
  const pixels = Array.from(
    { length: 501 },
    (_, pixel) => anchorAt(layout, trackToOffset(layout, pixel / 500, 800)).month,
  );
  deepStrictEqual(new Set(pixels).size, MONTHS.length);
});

Deno.test("scroll position stays on the same photo after rotation and when new photos arrive", () => {
  const [upright, turned] = [computeLayout(MONTHS.slice(3), 388, 48), computeLayout(MONTHS, 898, 48)];
  const place = anchorAt(upright, upright.sections[4].top + 200 * upright.step);
  deepStrictEqual(place, { month: "2025-05", skip: 600 });
  deepStrictEqual(anchorOffset(turned, place), turned.sections[7].top + 100 * turned.step);
});

Deno.test("jumping to a month with no photos goes to the next older month", () => {
  const layout = computeLayout([MONTHS[0], MONTHS[5], MONTHS[9]], 390, 48);
  deepStrictEqual(anchorOffset(layout, { month: "2025-09", skip: 5 }), layout.sections[1].top);
});
