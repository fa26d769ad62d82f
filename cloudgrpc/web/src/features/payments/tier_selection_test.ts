import { deepStrictEqual } from "node:assert";
import type { GetStorageTiersResponse as Offer, StorageTier } from "../../lib/rpc_types.ts";
import {
  chargedXaf,
  type Choice,
  findReplacement,
  isEnough,
  makeChoice,
  savedPercent,
  suggestChoice,
} from "./tier_selection.ts";

const GB = 2 ** 30;
const makeTier = (tierId: string, gb: number, priceXaf: number, days = 0): StorageTier => (
  { tierId, storageBytes: String(gb * GB), priceXaf, amountXaf: priceXaf, days }
);
const PERMANENT_TIERS = [makeTier("basic", .5, 900), makeTier("standard", 1, 1500), makeTier("premium", 2, 2500)];
const [MONTH, YEAR, LARGE] = [
  makeTier("month", 10, 500, 30),
  makeTier("year", 10, 5000, 365),
  makeTier("large", 50, 1200, 30),
];
const TIMED_TIERS = [MONTH, YEAR, LARGE];
const describeChoice = (choice?: Choice) => `${choice?.quantity} ${choice?.tier.tierId}`;

Deno.test("suggested plan is the cheapest that is large enough, using multiples if needed", () => {
  deepStrictEqual([0, .9, 2.9, 6.35].map((gb) => describeChoice(suggestChoice(gb * GB, { tiers: PERMANENT_TIERS }))), [
    "1 basic",
    "1 standard",
    "3 standard",
    "4 premium",
  ]);
  const largest = suggestChoice(900 * GB, { tiers: PERMANENT_TIERS });
  deepStrictEqual([describeChoice(largest), isEnough(largest, 900 * GB, {})], ["100 premium", false]);
});

Deno.test("suggested time-limited tier must also cover the current plan's storage", () => {
  const offer: Offer = { tiers: TIMED_TIERS, plan: { storageBytes: String(10 * GB), tierId: "year", quantity: 1 } };
  deepStrictEqual([0, 1, 11, 41].map((gb) => describeChoice(suggestChoice(gb * GB, offer))), [
    "1 year",
    "2 month",
    "1 large",
    "2 large",
  ]);
});

Deno.test("discontinued tier is replaced by one with enough storage and the nearest duration", () => {
  const after = (gb: number, days: number, tiers: StorageTier[]) =>
    describeChoice(findReplacement({ storageBytes: String(gb * GB), days }, { tiers }));
  const all = [...PERMANENT_TIERS, ...TIMED_TIERS];
  deepStrictEqual([after(40, 31, all), after(5, 360, all), after(4, 30, PERMANENT_TIERS)], [
    "1 large",
    "1 year",
    "2 premium",
  ]);
});

Deno.test("total price is the tier price times the quantity, capped at the demo amount", () => {
  deepStrictEqual(chargedXaf(makeChoice(MONTH, 3), { tiers: TIMED_TIERS }), 1500);
  deepStrictEqual(chargedXaf(makeChoice(MONTH, 3), { tiers: [{ ...MONTH, amountXaf: 10 }] }), 10);
  deepStrictEqual(TIMED_TIERS.map((each) => savedPercent(makeChoice(each), { tiers: TIMED_TIERS })), [0, 17, 0]);
});

Deno.test("suggestion keeps the expiring storage instead of repeating the small plan that follows it", () => {
  const plan = { storageBytes: String(50 * GB), tierId: "year", quantity: 1, isRenewalPaid: true };
  deepStrictEqual(describeChoice(suggestChoice(0, { tiers: TIMED_TIERS, plan })), "1 large");
});
