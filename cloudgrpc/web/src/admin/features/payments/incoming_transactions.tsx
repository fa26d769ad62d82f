/** Incoming transactions that aren't linked to an order, and linked transactions that are in doubt. */
import type { JSX } from "preact";
import { money } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { IncomingTransaction, ListTransactionsResponse, PaymentRecord } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { cluster } from "../../lib/live_updates.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Field, Filters, ReasonField, Select } from "../../ui/fields.tsx";
import { EmptyMessage, Section } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { AlreadyCountedButton, askToConfirm } from "./decisions.tsx";
import { describeRefund } from "./refund_preview.ts";
import { paymentState } from "./state.ts";
import { Transaction } from "./transaction.tsx";

export function MissingMoneyAlerts({ alarms }: ListTransactionsResponse): JSX.Element | null {
  if (!alarms) return null;
  const areDisputed = alarms.every(({ alarm }) => alarm === "disputed");
  return (
    <Section
      isPart
      title={t(areDisputed ? "Confirmed, but claimed by someone else" : "Confirmed, but the money may be missing")}
    >
      <ul class="transactions">
        {alarms.map((alarm) => (
          <li key={alarm.transactionId}>
            <Transaction of={alarm} />
            {alarm.alarm === "missing" && (
              <p class="error">{t("The payment in this SMS isn't on your statement. The SMS may be fake.")}</p>
            )}
            {alarm.alarm === "disputed" && (
              <p class="error">
                {t(
                  "{email} has since claimed this transaction ID. If they made the payment, take back the storage and give them a voucher.",
                  { email: alarm.disputedBy ?? t("Another customer") },
                )}
              </p>
            )}
            <p class="buttons">
              <ActionButton name={t("Take back storage")} run={() => askToTakeBack(alarm)} />
              <ActionButton name={t("Keep payment")} run={() => askToKeep(alarm)} />
            </p>
          </li>
        ))}
      </ul>
    </Section>
  );
}

async function askToTakeBack({ paymentId, transactionId, email, disputedBy }: IncomingTransaction): Promise<void> {
  const { refundPreview } = await call("ListPayments", { paymentId, previewRefund: true });
  confirmAction({
    title: t("Take back storage"),
    lines: [
      `${transactionId} · ${email}`,
      t("The payment will be recorded as refunded. No money will be transferred."),
      refundPreview && describeRefund(refundPreview),
      disputedBy && t("{email} won't get the storage automatically. Send them a voucher.", { email: disputedBy }),
    ],
    fields: <ReasonField required />,
    button: t("Take back storage"),
    isLoss: true,
    submit: ({ reason }) => call("RefundPayment", { paymentId, reason }),
  });
}

function askToKeep({ paymentId, transactionId, email }: IncomingTransaction): void {
  confirmAction({
    title: t("Keep payment"),
    lines: [
      `${transactionId} · ${email}`,
      t("The customer will keep the storage, and this warning will be dismissed."),
    ],
    button: t("Keep payment"),
    submit: () => call("KeepPayment", { paymentId }),
  });
}

export function IncomingTransactions(
  { transactions, hasMore, unchecked, uncheckedCount = 0, search }: ListTransactionsResponse & {
    search: (text: string) => void;
  },
): JSX.Element {
  const needsReview = cluster.value.concerns?.some(({ kind }) =>
    kind === "money_without_order" || kind === "money_maybe_counted"
  );
  return (
    <>
      <details open={needsReview}>
        <summary>{t("Money not linked to an order")}</summary>
        <div class="stack near">
          <Filters apply={({ text }) => search(text)}>
            <Field label={t("ID, name or number")} name="text" type="search" />
          </Filters>
          <ul class="transactions">
            {transactions?.map((transaction) => (
              <li key={transaction.transactionId}>
                <Transaction of={transaction} />
                <p class="buttons">
                  <AlreadyCountedButton transaction={transaction} />
                  <ActionButton name={t("Link to order")} run={() => askForCustomer(transaction)} />
                  {transaction.hold !== "excluded" && (
                    <ActionButton
                      name={t("Not for storage")}
                      run={() => askToExclude(transaction)}
                    />
                  )}
                </p>
              </li>
            ))}
          </ul>
          {!transactions && <EmptyMessage />}
          {hasMore && <p class="small quiet">{t("Search to find older transactions.")}</p>}
        </div>
      </details>
      {unchecked && (
        <details>
          <summary>{t("Confirmed by SMS but not yet on a statement ({n})", { n: uncheckedCount })}</summary>
          <p class="small quiet">{t("Payments stay in this list for 35 days.")}</p>
          <ul class="transactions">
            {unchecked.map((transaction) => (
              <li key={transaction.transactionId}>
                <Transaction of={transaction} />
              </li>
            ))}
          </ul>
        </details>
      )}
    </>
  );
}

export function askToExclude(transaction: IncomingTransaction): void {
  confirmAction({
    title: t("Not for storage"),
    lines: [
      t("This transaction will be hidden from this list and won't be matched to any claim. You can still search for it and link it to an order."),
    ],
    fields: <Transaction of={transaction} />,
    button: t("Mark as not for storage"),
    submit: () => call("ExcludeTransaction", { transactionId: transaction.transactionId }),
  });
}

/** The admin can enter any account. Accounts with an open claim are offered as suggestions. */
async function askForCustomer(transaction: IncomingTransaction): Promise<void> {
  const { claims = [] } = await call("ListClaims", {});
  const emails = new Set(claims.map(({ payment }) => payment!.email));
  confirmAction({
    title: t("Who made this payment?"),
    fields: (
      <>
        <Transaction of={transaction} />
        <Field label={t("Customer's email address")} name="user" list="claimants" required />
        <datalist id="claimants">{[...emails].map((email) => <option key={email} value={email} />)}</datalist>
      </>
    ),
    button: t("Continue"),
    submit: async ({ user }) => {
      const { payments = [] } = await call("ListPayments", { user: user.trim() });
      const orders = payments.filter((one) => one.placeName && (!one.receivedAmount || one.status === "completed"));
      if (!orders.length) return t("This customer has no orders. Ask them to place one first.");
      return () => askForOrder(transaction, orders);
    },
  });
}

function askForOrder(transaction: IncomingTransaction, orders: PaymentRecord[]): void {
  if (orders.length === 1) return askToConfirm({ payment: orders[0], transaction });
  const describeOrder = (order: PaymentRecord) =>
    [formatTimestamp(order.createdAt), money(order.amount, order.currency), paymentState(order)[0]].join(" · ");
  const options = Object.fromEntries(orders.map((order, index) => [index, describeOrder(order)]));
  confirmAction({
    title: t("Which order is this payment for?"),
    fields: <Select label={orders[0].email!} name="index" options={options} first="0" />,
    button: t("Continue"),
    submit: ({ index }) => Promise.resolve(() => askToConfirm({ payment: orders[Number(index)], transaction })),
  });
}
