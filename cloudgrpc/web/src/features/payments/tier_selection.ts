/** Choose which tier and quantity to suggest. */
import type {
  GetStorageTiersResponse as Offer,
  InitiatePaymentRequest,
  PaymentRecord,
  StorageTier,
} from "../../lib/rpc_types.ts";

const MAX_QUANTITY = 100;
const MAX_PRICE_XAF = 100_000_000;

/** A tier and a quantity. The storage and price are totals for that quantity. */
export interface Choice {
  tier: StorageTier;
  quantity: number;
  storageBytes: number;
  priceXaf: number;
  days: number;
}

/** Return the durations on sale, shortest first, with 0 (no expiry) last. */
export function listDurations(tiers: StorageTier[]): number[] {
  return [...new Set(tiers.map(({ days = 0 }) => days))].sort((a, b) => (a || Infinity) - (b || Infinity));
}

/** Return the offer for a gift, which ignores the customer's own plan, storage needs and open payments. */
export function asGiftOffer(offer: Offer): Offer {
  const tiers = offer.tiers?.map((tier) => ({ ...tier, openPaymentId: tier.openGiftPaymentId }));
  return { ...offer, tiers, plan: undefined, sources: undefined, neededBytes: undefined, missingBytes: undefined };
}

export function maxQuantity(tier: StorageTier): number {
  return Math.min(MAX_QUANTITY, Math.floor(MAX_PRICE_XAF / tier.priceXaf!));
}

export function makeChoice(tier: StorageTier, wanted = 1): Choice {
  const quantity = Math.max(1, Math.min(maxQuantity(tier), Math.ceil(wanted) || 1));
  const storageBytes = quantity * Number(tier.storageBytes);
  return { tier, quantity, storageBytes, priceXaf: quantity * tier.priceXaf!, days: tier.days ?? 0 };
}

/** Return the size and duration shown, so that the gateway rejects the order if the admin has changed them. */
export function getExpectedTerms({ storageBytes, days }: Choice): InitiatePaymentRequest {
  return { expectedStorageBytes: String(storageBytes), expectedDays: days };
}

/**
 * Return the amount actually charged. Outside production the gateway caps it, and the cap is the amount of any tier
 * that charges less than its price.
 */
export function chargedXaf({ priceXaf }: Choice, { tiers = [] }: Offer): number {
  return Math.min(priceXaf, tiers.find((tier) => tier.amountXaf! < tier.priceXaf!)?.amountXaf ?? priceXaf);
}

/** A time-limited tier replaces the current plan, so the customer only gains the difference. */
function replacedBytes({ days }: StorageTier, { plan }: Offer): number {
  return days ? Number(plan?.storageBytes ?? 0) : 0;
}

export function isEnough(choice: Choice, neededBytes: number, offer: Offer): boolean {
  return !neededBytes || choice.storageBytes - replacedBytes(choice.tier, offer) >= neededBytes;
}

/**
 * Return a choice for each tier, in the quantity needed. For the tier of the user's current plan, use at least that
 * plan's quantity.
 */
export function listChoices(neededBytes: number, offer: Offer): Choice[] {
  return (offer.tiers ?? []).map((tier) => {
    const needed = neededBytes && (neededBytes + replacedBytes(tier, offer)) / Number(tier.storageBytes);
    return makeChoice(tier, Math.max(needed, tier.tierId === offer.plan?.tierId && offer.plan?.quantity || 1));
  });
}

/** Return the last purchase if it's enough, otherwise the cheapest choice that is, otherwise the largest. */
export function suggestChoice(neededBytes: number, offer: Offer): Choice {
  const all = listChoices(neededBytes, offer);
  // If a smaller period has already been paid for, another small one wouldn't keep the storage that is expiring.
  const minBytes = offer.plan?.isRenewalPaid ? Number(offer.plan.storageBytes ?? 0) : 0;
  const enough = all.filter((choice) => choice.storageBytes >= minBytes && isEnough(choice, neededBytes, offer))
    .sort(compareByPrice);
  return enough.find(({ tier, quantity }) => tier.tierId === offer.plan?.tierId && quantity === offer.plan?.quantity) ??
    enough[0] ?? all.sort((a, b) => b.storageBytes - a.storageBytes)[0];
}

function compareByPrice(a: Choice, b: Choice): number {
  return a.priceXaf - b.priceXaf || a.quantity - b.quantity || b.storageBytes - a.storageBytes;
}

/**
 * Return a replacement for a purchase whose tier no longer exists: at least as much storage, for the closest duration.
 */
export function findReplacement(last: PaymentRecord, { tiers = [] }: Offer): Choice | undefined {
  const lastBytes = Number(last.storageBytes);
  const distance = ({ days }: Choice) => days ? Math.abs(days - last.days!) : Number.MAX_SAFE_INTEGER;
  return tiers.map((tier) => makeChoice(tier, lastBytes / Number(tier.storageBytes)))
    .filter(({ storageBytes }) => storageBytes >= lastBytes)
    .sort((a, b) => distance(a) - distance(b) || compareByPrice(a, b))[0];
}

/** Return the percentage saved compared with buying the same storage for the shortest duration. */
export function savedPercent({ tier }: Choice, { tiers = [] }: Offer): number {
  const [shortest] = tiers.filter((each) => each.days && each.storageBytes === tier.storageBytes)
    .sort((a, b) => a.days! - b.days!);
  return tier.days ? Math.floor(100 - 100 * tier.priceXaf! * shortest.days! / (shortest.priceXaf! * tier.days)) : 0;
}
