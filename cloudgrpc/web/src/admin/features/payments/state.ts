/** The label and colour for a payment's status. */
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { PaymentRecord } from "../../../lib/rpc_types.ts";

export const STATES: Record<string, Message> = {
  "": msg("All"),
  completed: msg("paid"),
  pending: msg("started"),
  processing: msg("requested"),
  failed: msg("not paid"),
  cancelled: msg("cancelled"),
  refunded: msg("refunded"),
};

const TONES: Record<string, string> = { completed: "ok", pending: "busy", processing: "busy", failed: "bad" };

export function paymentState({ isUnclear, status = "", claimedAt }: PaymentRecord): [string, string] {
  if (claimedAt && status === "processing") return [t("to confirm"), "warn"];
  return isUnclear ? [t("unconfirmed"), "warn"] : [translate(STATES[status]), TONES[status] ?? ""];
}
