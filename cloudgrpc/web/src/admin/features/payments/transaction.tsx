/** Display an incoming transaction. */
import type { JSX } from "preact";
import { money } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { IncomingTransaction } from "../../../lib/rpc_types.ts";
import { formatTimestamp } from "../../lib/texts.ts";

const SHORT_ID_DIGITS = 12;

/** Reasons why a forwarded SMS may be fake, keyed by the transaction's `hold` value. */
const SMS_WARNINGS: Record<string, Message> = {
  unknown_layout: msg(
    "This SMS is in an unknown format. Check your mobile money account. A format is usually learned once you've confirmed it for three customers.",
  ),
  balance: msg(
    "The balance in this SMS is inconsistent with your last known balance. Check your mobile money account.",
  ),
  refused: msg("You've already rejected a claim for this transaction."),
};

/** Reasons why a transaction may not be a valid payment for storage, even if it's on a statement. */
const MONEY_WARNINGS: Record<string, Message> = {
  reversal: msg("A payment of this amount was reversed, and it may be this one. Check your mobile money account."),
  returned: msg("Money may have gone to this payer afterwards. Check whether you sent this payment back."),
  excluded: msg("You marked this transaction as not for storage."),
};

/** Return the reason why the admin shouldn't trust a transaction, or "" if there isn't one. */
export function transactionWarning(transaction: IncomingTransaction): string {
  const { isReversed, source, hold = "", paymentId, balanceGap } = transaction;
  if (isReversed) {
    return t(
      "This transaction may have been reversed. A reversal matches either this transaction or another with the same payer and amount.",
    );
  }
  if (paymentId) return "";
  if (MONEY_WARNINGS[hold]) return translate(MONEY_WARNINGS[hold]);
  if (source === "statement") return "";
  if (isFirstPayment(transaction)) {
    return t(
      "There's no earlier balance to compare with yet. Check this payment in your mobile money account, then confirm it.",
    );
  }
  if (balanceGap) return describeGap(balanceGap, transaction.currency);
  return SMS_WARNINGS[hold] ? translate(SMS_WARNINGS[hold]) : "";
}

function isFirstPayment({ hold, isBeforeFirstBalance, isReversed }: IncomingTransaction): boolean {
  return hold === "balance" && !!isBeforeFirstBalance && !isReversed;
}

function describeGap(gap: string, currency?: string): string {
  const values = { amount: amountText({ amount: gap.replace("-", ""), currency }) };
  const difference = gap.startsWith("-")
    ? t("Your balance is {amount} lower than expected, so an SMS is missing or this one is fake.", values)
    : t("Your balance is {amount} higher than expected, so an SMS is missing or this one is fake.", values);
  return `${difference} ${
    t("Check the oldest waiting payment in your mobile money account, then confirm it to release the others.")
  }`;
}

export function amountText({ amount, currency }: IncomingTransaction): string {
  if (!amount) return t("unclear amount");
  return currency ? money(amount, currency) : amount;
}

export function Transaction({ of: transaction }: { of: IncomingTransaction }): JSX.Element {
  const { transactionId, payer, occurredAt, source, sender, email, maybeCountedPaymentId, maybeCountedEmail } =
    transaction;
  const sources: Record<string, string> = { statement: t("statement"), sms: `SMS ${sender ?? ""}` };
  // The note on a first payment advises confirming it, which could count it twice.
  const suspicion = maybeCountedPaymentId && isFirstPayment(transaction) ? "" : transactionWarning(transaction);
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
      {suspicion && <p class={isFirstPayment(transaction) ? "" : "error"}>{suspicion}</p>}
      {maybeCountedPaymentId && (
        <p class="error">
          {t("This money may already have been counted for payment {id} from {email}.", {
            id: maybeCountedPaymentId.slice(0, SHORT_ID_DIGITS),
            email: maybeCountedEmail ?? "–",
          })}
        </p>
      )}
    </div>
  );
}
