import { deepStrictEqual } from "node:assert";
import { withTierIds } from "./tier_ids.ts";

Deno.test("a new tier gets a valid ID from any name", () => {
  const tiers = [" Élève 10 Go !", "Місяць", "Рік", "a".repeat(40)].map((name) => ({ name }));
  deepStrictEqual(withTierIds(tiers, []).map((tier) => tier.tierId), ["eleve-10-go", "plan", "plan-2", "a".repeat(28)]);
});

Deno.test("a renamed tier keeps its ID, and a new tier doesn't take a removed one's", () => {
  const tiers = withTierIds([{ name: "Pro" }, { tierId: "basic", name: "Pro" }], [{ tierId: "basic" }, {
    tierId: "pro",
  }]);
  deepStrictEqual(tiers.map((tier) => tier.tierId), ["pro-2", "basic"]);
});
