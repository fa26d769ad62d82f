import { deepStrictEqual } from "node:assert";
import type { GetStorageTiersResponse as Offer, StorageTier } from "../../lib/rpc_types.ts";
import {
  chargedXaf,
  type Choice,
  findReplacement,
  forecastPeriod,
  isEnough,
  makeChoice,
  savedPercent,
  suggestChoice,
} from "./tier_selection.ts";

const GB = 2 ** 30;
const DAY_MS = 86_400_000;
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
const dayToIso = (days: number) => new Date(days * DAY_MS).toISOString();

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

Deno.test("plan forecast extends the plan, starts after a larger one, or credits a smaller one", () => {
  const sources = [{ storageBytes: String(20 * GB), paymentId: "a", validFrom: dayToIso(0), validUntil: dayToIso(30) }];
  const payments = [{ paymentId: "a", priceXaf: 1000, days: 30 }];
  const told = [makeChoice(MONTH, 2), makeChoice(MONTH), makeChoice(LARGE)].map((choice) => {
    const { begins, until, creditedDays } = forecastPeriod(choice, { sources }, payments, 6 * DAY_MS);
    return [begins, Math.round(until.getTime() / DAY_MS), creditedDays];
  });
  deepStrictEqual(told, [["at the end", 60, 0], ["after a larger one", 60, 0], ["now", 56, 20]]);
});

Deno.test("plan forecast keeps a queued year when the running gift is extended", () => {
  const sources = [
    { storageBytes: String(50 * GB), paymentId: "gift", validFrom: dayToIso(0), validUntil: dayToIso(30) },
    { storageBytes: String(10 * GB), paymentId: "year", validFrom: dayToIso(30), validUntil: dayToIso(390) },
  ];
  const payments = [{ paymentId: "year", priceXaf: 5000, days: 365 }];
  const { begins, until, replaced } = forecastPeriod(makeChoice(LARGE), { sources }, payments, DAY_MS);
  deepStrictEqual([begins, until.getTime() / DAY_MS, replaced], ["at the end", 60, []]);
});

Deno.test("total price is the tier price times the quantity, capped at the demo amount", () => {
  deepStrictEqual(chargedXaf(makeChoice(MONTH, 3), { tiers: TIMED_TIERS }), 1500);
  deepStrictEqual(chargedXaf(makeChoice(MONTH, 3), { tiers: [{ ...MONTH, amountXaf: 10 }] }), 10);
  deepStrictEqual(TIMED_TIERS.map((each) => savedPercent(makeChoice(each), { tiers: TIMED_TIERS })), [0, 17, 0]);
});
