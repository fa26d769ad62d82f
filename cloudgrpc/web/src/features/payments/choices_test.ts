import type { GetStorageTiersResponse as Offer, StorageTier } from "../../lib/rpc_types.ts";
import { assertEquals } from "../../lib/testing.ts";
import { chargedXaf, type Choice, choiceOf, forecast, proposal, savedPercent, successor, suffices } from "./choices.ts";

const GB = 2 ** 30;
const DAY_MS = 86_400_000;
const tier = (tierId: string, gb: number, priceXaf: number, days = 0): StorageTier => (
  { tierId, storageBytes: String(gb * GB), priceXaf, amountXaf: priceXaf, days }
);
const LASTING = [tier("basic", .5, 900), tier("standard", 1, 1500), tier("premium", 2, 2500)];
const [MONTH, YEAR, LARGE] = [tier("month", 10, 500, 30), tier("year", 10, 5000, 365), tier("large", 50, 1200, 30)];
const TIMED = [MONTH, YEAR, LARGE];
const named = (choice?: Choice) => `${choice?.quantity} ${choice?.tier.tierId}`;
const at = (days: number) => new Date(days * DAY_MS).toISOString();

Deno.test("the proposal is the cheapest that suffices, several of one tier if need be", () => {
  assertEquals([0, .9, 2.9, 6.35].map((gb) => named(proposal(gb * GB, { tiers: LASTING }))), [
    "1 basic",
    "1 standard",
    "3 standard",
    "4 premium",
  ]);
  const largest = proposal(900 * GB, { tiers: LASTING });
  assertEquals([named(largest), suffices(largest, 900 * GB, {})], ["100 premium", false]);
});

Deno.test("a tier with a duration must also hold what the plan holds", () => {
  const offer: Offer = { tiers: TIMED, plan: { storageBytes: String(10 * GB), tierId: "year", quantity: 1 } };
  assertEquals([0, 1, 11, 41].map((gb) => named(proposal(gb * GB, offer))), [
    "1 year",
    "2 month",
    "1 large",
    "2 large",
  ]);
});

Deno.test("a tier that is gone is followed by as much storage for the nearest duration", () => {
  const after = (gb: number, days: number, tiers: StorageTier[]) =>
    named(successor({ storageBytes: String(gb * GB), days }, { tiers }));
  const all = [...LASTING, ...TIMED];
  assertEquals([after(40, 31, all), after(5, 360, all), after(4, 30, LASTING)], ["1 large", "1 year", "2 premium"]);
});

Deno.test("the forecast adds to the end, waits for a larger period, or credits a smaller one", () => {
  const sources = [{ storageBytes: String(20 * GB), paymentId: "a", validFrom: at(0), validUntil: at(30) }];
  const payments = [{ paymentId: "a", priceXaf: 1000, days: 30 }];
  const told = [choiceOf(MONTH, 2), choiceOf(MONTH), choiceOf(LARGE)].map((choice) => {
    const { begins, until, creditedDays } = forecast(choice, { sources }, payments, 6 * DAY_MS);
    return [begins, Math.round(until.getTime() / DAY_MS), creditedDays];
  });
  assertEquals(told, [["at the end", 60, 0], ["after a larger one", 60, 0], ["now", 56, 20]]);
});

Deno.test("several of a tier cost several times its price, but no more than a demo charges", () => {
  assertEquals(chargedXaf(choiceOf(MONTH, 3), { tiers: TIMED }), 1500);
  assertEquals(chargedXaf(choiceOf(MONTH, 3), { tiers: [{ ...MONTH, amountXaf: 10 }] }), 10);
  assertEquals(TIMED.map((each) => savedPercent(choiceOf(each), { tiers: TIMED })), [0, 17, 0]);
});
