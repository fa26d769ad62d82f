/** Errors, amounts and dates as the console writes them. */
import { ApiError } from "../../lib/api.ts";
import { errorText as driveErrorText, knownErrorText } from "../../lib/errors.ts";
import { lasting, moment, money, size } from "../../lib/format.ts";
import { language, t } from "../../lib/language.ts";
import type { TierSetting } from "../../lib/rpc_types.ts";
import { num } from "./api.ts";

/** Without a translation, an operator is better served by the server's English than by a code. */
export function errorText(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("The gateway didn't respond.");
  // A translation leaves out a reason that has no code, unless this fact is set.
  const facts = error.facts.reason ? { reason_coded: "none", ...error.facts } : error.facts;
  return knownErrorText(new ApiError(error.code, error.message, facts)) || error.message || driveErrorText(error);
}

export function count(value: string | number | undefined): string {
  return num(value).toLocaleString(language.value);
}

export function tierLine({ name, storageMb, days, priceXaf }: TierSetting, currency: string | undefined): string {
  return [name, size(num(storageMb) * 2 ** 20), lasting(days), money(priceXaf, currency)].join(" · ");
}

export function percent(share = 0): string {
  return share.toLocaleString(language.value, { style: "percent" });
}

export function sizeOf(used: string | number | undefined, all: string | number | undefined): string {
  return t("{done} of {all}", { done: size(used), all: size(all) });
}

export function dated(at: string | undefined): string {
  return at ? moment(new Date(at)) : t("never");
}
