/** Explain why a payment failed or needs an admin's attention. */
import { translateCoded } from "../../../lib/catalogue.ts";
import type { PaymentRecord } from "../../../lib/rpc_types.ts";

export function reasonText({ attention, attentionCoded, failure, status, message = "" }: PaymentRecord): string {
  const translated = translateCoded("payment", attention ? attentionCoded : failure);
  return translated || attention || (status === "failed" ? message : "");
}
