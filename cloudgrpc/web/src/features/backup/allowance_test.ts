import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../lib/testing/browser.ts";
import { fitsDailyLimit, MEGABYTE, recordDataUsage } from "./allowance.ts";
import { updateSettings } from "./preferences.ts";

browserTest("daily data limit counts everything that was already sent today", () => {
  updateSettings({ dailyMegabytes: 10 });
  recordDataUsage(4 * MEGABYTE);
  recordDataUsage(3 * MEGABYTE);
  equal(fitsDailyLimit(3 * MEGABYTE), true);
  equal(fitsDailyLimit(3 * MEGABYTE + 1), false);
});
