/** Formatting of errors, amounts and dates for the admin console. */
import { ApiError } from "../../lib/api.ts";
import { describeError } from "../../lib/errors.ts";
import { money, planLength, shortDateTime, size } from "../../lib/format.ts";
import { language, t } from "../../lib/language.ts";
import type { TierSetting } from "../../lib/rpc_types.ts";
import { num } from "./api.ts";

/** Describe an error with its technical details. */
export function errorText(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("The gateway didn't respond.");
  // The Prices dialog submits one list, so the gateway's name for the field means nothing to the admin.
  if (error.facts.field === "tiers" && error.facts.reason_coded) {
    return t("A name or description contains an invisible character, such as a tab. Type it again.");
  }
  return describeError(error, "words");
}

export function formatCount(value: string | number | undefined): string {
  return num(value).toLocaleString(language.value);
}

export function formatTier({ name, storageMb, days, priceXaf }: TierSetting, currency: string | undefined): string {
  return [name, size(num(storageMb) * 2 ** 20), planLength(days), money(priceXaf, currency)].join(" · ");
}

export function formatPercent(share = 0): string {
  return share.toLocaleString(language.value, { style: "percent" });
}

export function formatUsage(used: string | number | undefined, all: string | number | undefined): string {
  return t("{done} of {all}", { done: size(used), all: size(all) });
}

export function formatTimestamp(at: string | undefined): string {
  return at ? shortDateTime(new Date(at)) : t("never");
}

export function readmitHint(): string {
  return t("If you still have a removed node's disk, select Readmit node on the Nodes page to recover its files.");
}
