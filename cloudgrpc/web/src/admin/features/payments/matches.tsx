/** Show how claims compare with incoming transactions, and confirm all matching claims. */
import type { JSX } from "preact";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { PaymentClaim, StatementFinding } from "../../../lib/rpc_types.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { call } from "../../lib/api.ts";
import { notifyChanged } from "../../lib/live_updates.ts";
import { Badge } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/confirmations.tsx";
import { AlreadyCountedButton, askToConfirm } from "./decisions.tsx";
import { askToExclude } from "./incoming_transactions.tsx";
import { Transaction } from "./transaction.tsx";

/**
 * Reasons why a claim doesn't match, keyed by the gateway's verdict. Other reasons are shown on the transaction itself.
 */
const MISMATCH_REASONS: Record<string, Message> = {
  contested: msg("The money has arrived, but more than one person has claimed it. Check who the payer is."),
  other_amount: msg("The amount received doesn't match the order total."),
  other_currency: msg("The currency on the statement doesn't match the order."),
  ambiguous_amount: msg("This transaction's amount or currency is unclear."),
  too_old: msg("This money arrived more than a week before the order was placed."),
  maybe_counted: msg("You may have already confirmed this payment under a different ID."),
};

/** Reasons why an ID on the latest statement doesn't count as an incoming transaction. */
const FINDING_MESSAGES: Record<string, Message> = {
  paid_out: msg("This is an outgoing payment."),
  failed: msg("This transaction failed or hasn't completed."),
  reversed: msg("This transaction was reversed."),
  unclear: msg("This ID is on the statement, but the transaction may not be an incoming payment."),
};

const LIMIT_MESSAGES: Record<string, Message> = {
  payment_cap: msg("This amount is over your per-payment limit for automatic confirmation."),
  daily_cap: msg("Your daily limit for automatic confirmation was reached."),
};

/** `findings` come from the most recently added statement. */
export function Match({ claim, findings }: { claim: PaymentClaim; findings?: StatementFinding[] }): JSX.Element {
  const { payment = {}, verdict = "", transaction } = claim;
  if (!transaction) {
    const finding = findings?.find((one) => one.payment!.operatorReference === payment.operatorReference);
    return (
      <>
        {finding && payment.operatorReference && <Finding {...finding} />}
        <SuggestedMatches {...claim} />
      </>
    );
  }
  const isExplainedBelow = verdict === "maybe_counted" && transaction.maybeCountedPaymentId;
  const reason = MISMATCH_REASONS[verdict] ?? LIMIT_MESSAGES[transaction.hold ?? ""];
  return (
    <div class="finding">
      <Badge of={verdict === "matched" ? [t("matches"), "ok"] : [t("needs review"), "warn"]} />
      {reason && !isExplainedBelow && <p>{translate(reason)}</p>}
      <Transaction of={transaction} />
    </div>
  );
}

function Finding({ verdict = "", lineNumber = 0, row }: StatementFinding): JSX.Element | null {
  if (verdict === "not_found") return <Badge of={[t("not on this statement"), ""]} />;
  if (!FINDING_MESSAGES[verdict]) return null;
  return (
    <div class="finding">
      <Badge of={[t("needs review"), "warn"]} />
      <p>{translate(FINDING_MESSAGES[verdict])}</p>
      <p class="small quiet">
        {t("Line {n}:", { n: lineNumber })} <bdi>{row}</bdi>
      </p>
    </div>
  );
}

function SuggestedMatches({ payment = {}, proposals, areProposalsOfPayer }: PaymentClaim): JSX.Element | null {
  if (!proposals) return null;
  return (
    <>
      <p class="small">
        {t(
          areProposalsOfPayer
            ? "Possible match from the same payer:"
            : "Possible match, based only on amount and time:",
        )}
      </p>
      <ul class="transactions">
        {proposals.map((transaction) => (
          <li key={transaction.transactionId}>
            <Transaction of={transaction} />
            <p class="buttons">
              <AlreadyCountedButton transaction={transaction} />
              <ActionButton name={t("Link to order")} run={() => askToConfirm({ payment, transaction })} />
              {!payment.claimedAt && <ActionButton name={t("Not for storage")} run={() => askToExclude(transaction)} />}
            </p>
          </li>
        ))}
      </ul>
    </>
  );
}

export function ConfirmMatches({ claims }: { claims: PaymentClaim[] }): JSX.Element | null {
  const matched = claims.filter(({ verdict }) => verdict === "matched");
  if (!matched.length) return null;
  const name = t("Confirm matching claims ({n})", { n: matched.length });
  return <ActionButton class="main" name={name} run={() => confirmAll(matched).finally(notifyChanged)} />;
}

/** Confirm the claims one at a time. If one is rejected, continue with the rest and throw its error at the end. */
async function confirmAll(claims: PaymentClaim[]): Promise<void> {
  const errors = [];
  for (const claim of claims) {
    const { paymentId, operatorReference: transactionId, amount: receivedAmount } = claim.payment!;
    try {
      await call("ConfirmPayment", { paymentId, transactionId, receivedAmount });
    } catch (error) {
      errors.push(error);
    }
  }
  toast(t("Payments confirmed: {n}", { n: claims.length - errors.length }));
  if (errors.length) throw errors[0];
}
