import { deepStrictEqual } from "node:assert";
import { Speed } from "./speed.ts";

Deno.test("upload speed is averaged over the last ten seconds", () => {
  const speed = new Speed();
  deepStrictEqual(speed.perSecond(0), 0);
  for (let ms = 0; ms < 20_000; ms += 100) speed.add(100, ms);
  deepStrictEqual(Math.round(speed.perSecond(20_000) / 10), 100);
  for (let ms = 20_000; ms < 40_000; ms += 100) speed.add(300, ms);
  deepStrictEqual(Math.round(speed.perSecond(40_000) / 10), 300);
});

Deno.test("upload speed is 0 during the first second and when stalled", () => {
  const speed = new Speed();
  speed.add(1e6, 0);
  deepStrictEqual(speed.perSecond(100), 0);
  deepStrictEqual(speed.perSecond(60_000), 0);
});
