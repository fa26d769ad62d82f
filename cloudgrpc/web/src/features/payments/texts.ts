/** What the page says about offers, refusals and failed payments. */
import { ApiError } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { duration } from "../../lib/format.ts";
import type { PaymentRecord, StorageTier } from "../../lib/rpc_types.ts";
import { DEFAULT_OFFERS, type Sentence, t } from "./words.ts";

const REFUSALS: Record<string, Sentence> = {
  phone_wrong: "That is no MTN or Orange number in Cameroon.",
  operator_wrong: "This number belongs to another operator. Try again.",
  price_changed: "The price has changed. Check the new one.",
  tier_unknown: "This offer has ended.",
  payments_off: "This offer has ended.",
  sold_out: "This much storage is not available now. Choose less, or try again later.",
};
/** Campay gives its reasons as English text. Other reasons, such as an operator's, are shown as they are. */
const FAILURES: [reason: RegExp, title: Sentence, text: Sentence][] = [
  [
    /insufficient (balance|funds)|not.enough.funds|low.balance/i,
    "There was not enough money on {phone}",
    "Nothing was charged. Top up, or pay with another number.",
  ],
  [/payer declined|approval.rejected/i, "Not paid", "You refused on the phone. Nothing was charged."],
  [/^expired$|^Campay reports that it was not confirmed/i, "Not paid", "The payment was not confirmed on the phone."],
  [
    /^Campay accepts no further/,
    "Not paid",
    "There were too many requests. Nothing was charged. Try again in a few minutes.",
  ],
  [
    /^The request to Campay failed|^it was never sent/,
    "Not paid",
    "Mobile money could not be reached. Nothing was charged. Try again in a few minutes.",
  ],
  [/^phone_number: /, "Not paid", "That is no MTN or Orange number in Cameroon."],
];

/** The descriptions of the default offers exist in French, too. */
export function described({ plainDescription: description, title = "" }: StorageTier): string {
  return description && Object.hasOwn(DEFAULT_OFFERS, description) ? t(description as Sentence) : description ?? title;
}

/** Say why no payment was started. */
export function refusalText(error: unknown): string {
  return `${whyRefused(error)} ${t("Nothing was charged.")}`;
}

function whyRefused(error: unknown): string {
  if (!(error instanceof ApiError) || error.isOffline) return t("Your order did not reach the server.");
  const { code, facts } = error;
  if (code === "too_many_payments") {
    return t("Too many tries. Try again in {time}.", { time: duration(Number(facts.seconds)) });
  }
  return REFUSALS[code] ? t(REFUSALS[code]) : errorText(error);
}

/** An unknown reason does not prove that nothing was charged: an operator may have closed the payment. */
export function failureText({ status, reason = "" }: PaymentRecord, phone: string): [title: string, text: string] {
  if (status === "cancelled") return [t("The purchase was cancelled"), t("Do not confirm it on your phone.")];
  const known = FAILURES.find(([pattern]) => pattern.test(reason));
  return known ? [t(known[1], { phone }), t(known[2])] : [t("No storage was added"), t("Reason: {reason}", { reason })];
}
