import { assertEquals } from "../../lib/testing.ts";
import { fromTrack, heightOf, layoutOf, placeAt } from "./layout.ts";

const MONTHS = Array.from({ length: 120 }, (_, at) => ({
  key: `${2025 - Math.floor(at / 12)}-${String(12 - at % 12).padStart(2, "0")}`,
  count: at === 7 ? 30_000 : 1,
}));

Deno.test("a finger reaches every month on the track, also beside a huge one", () => {
  const layout = layoutOf(MONTHS, 390, 48);
  const pixels = Array.from({ length: 501 }, (_, pixel) => placeAt(layout, fromTrack(layout, pixel / 500, 800)).month);
  assertEquals(new Set(pixels).size, MONTHS.length);
});

Deno.test("a place stays at its photo when the phone is turned and newer photos arrive", () => {
  const [upright, turned] = [layoutOf(MONTHS.slice(3), 388, 48), layoutOf(MONTHS, 898, 48)];
  const place = placeAt(upright, upright.sections[4].top + 200 * upright.step);
  assertEquals(place, { month: "2025-05", skip: 600 });
  assertEquals(heightOf(turned, place), turned.sections[7].top + 100 * turned.step);
});

Deno.test("a month without photos leads to the next older one", () => {
  const layout = layoutOf([MONTHS[0], MONTHS[5], MONTHS[9]], 390, 48);
  assertEquals(heightOf(layout, { month: "2025-09", skip: 5 }), layout.sections[1].top);
});
