/** Confirm or reject a transfer. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { money } from "../../../lib/format.ts";
import { msg, plural, t, translate } from "../../../lib/language.ts";
import type { IncomingTransaction, PaymentRecord } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { Field, ReasonField, Select } from "../../ui/fields.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { AmountField, parseWholeAmount } from "./amount_field.tsx";
import { Transaction, transactionWarning } from "./transaction.tsx";

export const CHECK_STATEMENT_WARNING = msg(
  "Always check your own statement, never the customer's SMS. Anyone can fake an SMS.",
);

/**
 * `transaction` is the incoming transaction that should pay for the order. `hasRivals` means that other customers have
 * claimed the same ID.
 */
interface DecisionProps {
  payment: PaymentRecord;
  transaction?: IncomingTransaction;
  hasRivals?: boolean;
  /**
   * Whether an incoming transaction has been suggested for this order. If so, Confirm isn't the primary button, because
   * it would leave that transaction unused.
   */
  hasProposals?: boolean;
}

/** An order can be confirmed even if it was never claimed, or was rejected or cancelled. */
export function DecisionButtons(decision: DecisionProps): JSX.Element | null {
  const { payment, hasProposals } = decision;
  if (payment.receivedAmount) return null;
  return (
    <>
      <ActionButton class={hasProposals ? "" : "main"} name={t("Confirm")} run={() => askToConfirm(decision)} />
      {payment.claimedAt && <ActionButton name={t("Reject")} run={() => askToReject(payment)} />}
    </>
  );
}

function claimSummary({ operatorReference, email, placeName }: PaymentRecord): string {
  return [operatorReference, placeName, email].filter(Boolean).join(" · ");
}

export function askToConfirm({ payment, transaction, hasRivals }: DecisionProps): void {
  const { paymentId, operatorReference: claimedId, currency } = payment;
  confirmAction({
    title: t("Is this payment on your statement?"),
    lines: [
      claimSummary(payment),
      !transaction && translate(CHECK_STATEMENT_WARNING),
      hasRivals && t("Other claims for this transaction will be rejected."),
      !!payment.receivedAmount &&
      t("This order has already been paid. The transaction will be marked as used, and no storage will be added."),
    ],
    fields: (
      <>
        {transaction ? <Transaction of={transaction} /> : <TransactionIdField payment={payment} />}
        <ReceivedAmount payment={payment} first={prefilledAmount(payment, transaction)} />
      </>
    ),
    button: t("Confirm"),
    submit: async ({ typedId, amount, difference }) => {
      const counted = !transaction && await findMaybeCounted(typedId);
      if (counted) return () => askToConfirm({ payment, transaction: counted, hasRivals });
      const transactionId = transaction?.transactionId ?? typedId;
      const receivedAmount = parseWholeAmount(amount, currency);
      await call("ConfirmPayment", { paymentId, transactionId, receivedAmount, difference, claimedId, attach: true });
      return t("Payment confirmed.");
    },
  });
}

async function findMaybeCounted(search: string): Promise<IncomingTransaction | undefined> {
  const { transactions = [] } = await call("ListTransactions", { search });
  return transactions.length === 1 && transactions[0].maybeCountedPaymentId ? transactions[0] : undefined;
}

/** Offer to link a transaction to the payment that may have counted it, so that it can't be credited again. */
export function AlreadyCountedButton({ transaction }: { transaction: IncomingTransaction }): JSX.Element | null {
  const paymentId = transaction.maybeCountedPaymentId;
  if (!paymentId) return null;
  const link = async () => {
    const { payments = [] } = await call("ListPayments", { paymentId });
    askToConfirm({ payment: payments[0], transaction: { ...transaction, maybeCountedPaymentId: "" } });
  };
  return <ActionButton name={t("Mark as counted")} run={link} />;
}

/**
 * Return the amount to prefill. If there is any doubt, leave it empty so that the admin has to look up the amount in
 * their own account instead of just accepting it.
 */
function prefilledAmount({ currency }: PaymentRecord, transaction?: IncomingTransaction): string {
  if (!transaction || transactionWarning(transaction) || (transaction.currency ?? currency) !== currency) return "";
  if (transaction.maybeCountedPaymentId) return "";
  const { amount = "" } = transaction;
  return parseWholeAmount(amount, currency) === Math.floor(Number(amount)) ? amount : "";
}

function TransactionIdField({ payment }: { payment: PaymentRecord }): JSX.Element {
  const label = t("Transaction ID on your statement");
  return (
    <div>
      <Field label={label} name="typedId" defaultValue={payment.operatorReference} maxLength={40} required />
      <p class="hint">
        {t(
          "If your statement shows a different ID from the one the customer gave, enter the ID from your statement. Both IDs will be marked as used.",
        )}
      </p>
    </div>
  );
}

function ReceivedAmount({ payment, first }: { payment: PaymentRecord; first: string }): JSX.Element {
  const { amountXaf: ordered, currency } = payment;
  const [received, setReceived] = useState(parseWholeAmount(first, currency));
  const label = t("Amount on your statement");
  const differs = received > 0 && received !== ordered && !payment.receivedAmount;
  return (
    <>
      <AmountField label={label} name="amount" currency={currency} first={first} changed={setReceived} />
      {differs && <AmountMismatch key={received} payment={payment} received={received} />}
    </>
  );
}

/**
 * Ask what to give the customer when the amount received differs from the order's total. No option is preselected, so
 * that a mistyped amount can't give storage away by accident.
 */
function AmountMismatch({ payment, received }: { payment: PaymentRecord; received: number }): JSX.Element {
  const { amountXaf: ordered = 0, days = 0, currency } = payment;
  const amount = money(Math.abs(received - ordered), currency);
  const n = Math.floor(days * received / ordered);
  const options: Record<string, string> = { "": t("Choose…") };
  if (n > 0) options.prorate = t(plural("{n} day of storage", "{n} days of storage"), { n });
  if (received > ordered) options.keep = t("Full order (I'll keep the extra {amount})", { amount });
  options.as_ordered = received < ordered
    ? t("Full order (I'll waive {amount})", { amount })
    : t("Full order (I'll refund {amount})", { amount });
  return (
    <>
      <p class="note warn" role="status">
        {t("The order total is {amount}. To refund the whole payment instead, select Cancel, then Reject.", {
          amount: money(ordered, currency),
        })}
      </p>
      <Select label={t("Customer gets")} name="difference" options={options} required />
    </>
  );
}

function askToReject(payment: PaymentRecord): void {
  const { paymentId, currency } = payment;
  confirmAction({
    title: t("Reject this payment?"),
    lines: [claimSummary(payment)],
    fields: <RejectionFields payment={payment} />,
    button: t("Reject"),
    isLoss: true,
    submit: ({ reason, returned, typedId: transactionId }) =>
      call("RefusePayment", { paymentId, reason, transactionId, returnedAmount: parseWholeAmount(returned, currency) }),
  });
}

const REJECTION_REASONS = {
  missing: msg("It isn't on my statement"),
  returned: msg("It arrived, but I'm refunding it"),
  other: msg("Other reason"),
};

function RejectionFields({ payment }: { payment: PaymentRecord }): JSX.Element {
  const [cause, setCause] = useState("missing");
  return (
    <>
      <div onInput={(event) => setCause((event.target as HTMLSelectElement).value)}>
        <Select label={t("Reason")} name="cause" options={REJECTION_REASONS} first="missing" />
      </div>
      {cause === "returned" && (
        <>
          <TransactionIdField payment={payment} />
          <AmountField label={t("Amount on your statement")} name="returned" currency={payment.currency} />
        </>
      )}
      {cause !== "missing" && <ReasonField required={cause === "other"} />}
    </>
  );
}
