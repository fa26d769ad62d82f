/** Display an incoming transaction. */
import type { JSX } from "preact";
import { money } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { IncomingTransaction } from "../../../lib/rpc_types.ts";
import { formatTimestamp } from "../../lib/texts.ts";

/** Reasons why a forwarded SMS may be fake, keyed by the transaction's `hold` value. */
const SMS_WARNINGS: Record<string, Message> = {
  unknown_layout: msg("This SMS is in an unknown format. Check your mobile money account."),
  balance: msg(
    "The balance in this SMS is inconsistent with your last known balance. Check your mobile money account.",
  ),
  refused: msg("You've already rejected a claim for this transaction."),
};

/** Return the reason why the admin shouldn't trust a transaction, or "" if there isn't one. */
export function transactionWarning({ isReversed, source, hold = "", paymentId }: IncomingTransaction): string {
  if (isReversed) {
    return t(
      "This transaction may have been reversed. A reversal matches either this transaction or another with the same payer and amount.",
    );
  }
  return source !== "statement" && !paymentId && SMS_WARNINGS[hold] ? translate(SMS_WARNINGS[hold]) : "";
}

export function amountText({ amount, currency }: IncomingTransaction): string {
  if (!amount) return t("unclear amount");
  return currency ? money(amount, currency) : amount;
}

export function Transaction({ of: transaction }: { of: IncomingTransaction }): JSX.Element {
  const { transactionId, payer, occurredAt, source, sender, email } = transaction;
  const sources: Record<string, string> = { statement: t("statement"), sms: `SMS ${sender ?? ""}` };
  const suspicion = transactionWarning(transaction);
  return (
    <div class="small">
      <p>
        <span class="mono">{transactionId}</span> · <b>{amountText(transaction)}</b>
      </p>
      {payer && (
        <p>
          <bdi>{payer}</bdi>
        </p>
      )}
      <p class="quiet">{[email, formatTimestamp(occurredAt), sources[source!]].filter(Boolean).join(" · ")}</p>
      {suspicion && <p class="error">{suspicion}</p>}
    </div>
  );
}
