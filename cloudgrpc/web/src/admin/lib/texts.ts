/** Formatting of errors, amounts and dates for the admin console. */
import { ApiError } from "../../lib/api.ts";
import { errorText as driveErrorText, knownErrorText } from "../../lib/errors.ts";
import { lasting, moment, money, size } from "../../lib/format.ts";
import { language, t } from "../../lib/language.ts";
import type { TierSetting } from "../../lib/rpc_types.ts";
import { num } from "./api.ts";

/** Describe an error. If it has no translation, the server's English message is more useful than a code. */
export function errorText(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("The gateway didn't respond.");
  // Translations omit a reason that has no code, unless `reason_coded` is set.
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
