/** Make a new tier's ID from its name. */
import type { TierSetting } from "../../../lib/rpc_types.ts";

/** The gateway allows 32 characters. The rest is for the number that makes an ID unique. */
const MAX_STEM_LENGTH = 28;

/** Give an ID to each tier that has none. Orders refer to IDs, so those in `saved` are never changed or reused. */
export function withTierIds(tiers: TierSetting[], saved: TierSetting[]): TierSetting[] {
  const taken = new Set(saved.map((tier) => tier.tierId));
  return tiers.map((tier) => {
    if (tier.tierId) return tier;
    const stem = makeStem(tier.name ?? "");
    let tierId = stem;
    for (let number = 2; taken.has(tierId); number++) tierId = `${stem}-${number}`;
    taken.add(tierId);
    return { ...tier, tierId };
  });
}

function makeStem(name: string): string {
  const unaccented = name.normalize("NFKD").replace(/[\u0300-\u036f]/g, "");
  const words = unaccented.toLowerCase().match(/[a-z0-9]+/g) ?? ["plan"];
  return words.join("-").slice(0, MAX_STEM_LENGTH).replace(/-$/, "");
}
