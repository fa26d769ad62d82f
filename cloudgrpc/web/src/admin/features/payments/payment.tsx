/** A payment's details, and the actions that an admin can take on it. */
import type { JSX } from "preact";
import { day, money, planLength, size } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { MOBILE_MONEY_NAMES } from "../../../lib/mobile_money.ts";
import type { PaymentRecord } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Field, ReasonField } from "../../ui/fields.tsx";
import { Badge, KeyValueList } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { DecisionButtons } from "./decisions.tsx";
import { paymentState } from "./state.ts";
import { describeRefund } from "./refund_preview.ts";
import { reasonText } from "./reasons.ts";

export function Payment({ known }: { known: PaymentRecord }): JSX.Element {
  const payment = useLive(() => call("ListPayments", { paymentId: known.paymentId })).data?.payments?.[0] ?? known;
  const bought = `${size(payment.storageBytes)} · ${planLength(payment.days)}`;
  const state = <Badge of={paymentState(payment)} />;
  return (
    <>
      <KeyValueList
        of={[
          [t("Status"), state],
          [
            t("Reason"),
            reasonText(payment) || payment.refundReason,
          ],
          [t("Account"), payment.email],
          [t("Amount"), money(payment.amountXaf, payment.currency)],
          [t("Storage"), `${payment.userId ? bought : "?"} · ${payment.tierName}`],
          [t("Period"), payment.validUntil && `${day(payment.validFrom!)} – ${day(payment.validUntil)}`],
          [t("Gift"), payment.isGift && t(payment.isGiftUsed ? "used" : "not used")],
          [t("Receipt number"), payment.receiptNumber],
          [
            t("Number"),
            payment.phoneNumber
              ? `${payment.phoneNumber} · ${MOBILE_MONEY_NAMES[payment.provider!] ?? payment.provider}`
              : !payment.placeName && t("Voucher"),
          ],
          [t("Sent to"), payment.placeName && `${payment.placeName} · ${payment.placeNumber}`],
          [t("Paid from"), payment.payer],
          [t("Amount received"), payment.receivedAmount && money(payment.receivedAmount, payment.currency)],
          [t("Money to return"), payment.owedAmount && money(payment.owedAmount, payment.currency)],
          [t("Date"), formatTimestamp(payment.createdAt)],
          [t("Payment ID"), payment.paymentId],
          [t("Campay reference"), payment.transactionRef],
          [t("SMS reference"), payment.operatorReference],
          [t("Campay fees"), payment.feeXaf && money(payment.feeXaf, payment.currency)],
          [t("Next check"), payment.looksAgainAt && formatTimestamp(payment.looksAgainAt)],
        ]}
      />
      <p class="buttons">
        <PaymentActions payment={payment} />
        <MarkReturnedButton payment={payment} />
      </p>
    </>
  );
}

export function MarkReturnedButton({ payment }: { payment: PaymentRecord }): JSX.Element | null {
  const { paymentId, owedAmount, currency } = payment;
  if (!owedAmount) return null;
  const confirm = () =>
    confirmAction({
      title: t("Have you sent back {amount}?", { amount: money(owedAmount, currency) }),
      lines: [
        paymentSummary(payment),
        t("No money will be transferred, so you'll need to refund the customer through the mobile network."),
      ],
      button: t("Mark as returned"),
      submit: () => call("MarkMoneyReturned", { paymentId }),
    });
  return <ActionButton name={t("Mark as returned")} run={confirm} />;
}

export function paymentSummary(payment: PaymentRecord): string {
  return [
    payment.email,
    money(payment.amountXaf, payment.currency),
    payment.phoneNumber,
    formatTimestamp(payment.createdAt),
  ]
    .filter(Boolean).join(
      " · ",
    );
}

/** Show what a refund would leave, and record it. For a gift's free payment, offer to refund the purchase instead. */
async function confirmRefund(paymentId?: string, note?: string): Promise<unknown> {
  const { payments: [payment] = [], refundPreview } = await call("ListPayments", { paymentId, previewRefund: true });
  if (refundPreview?.giftPurchaseId) {
    return confirmRefund(
      refundPreview.giftPurchaseId,
      t("This storage was a gift, so refund the person who bought it:"),
    );
  }
  return confirmAction({
    title: t("Record refund"),
    lines: [
      note,
      paymentSummary(payment),
      refundPreview ? describeRefund(refundPreview) : payment.isGift && t("The gift will be cancelled."),
      t("No money will be transferred, so you'll need to refund the customer through the mobile network."),
    ],
    fields: <ReasonField required />,
    button: t("Record refund"),
    submit: async ({ reason }) => {
      const reply = await call("RefundPayment", { paymentId, reason });
      return t("Payment status: {state}", { state: paymentState(reply.payment!)[0] });
    },
  });
}

export function PaymentActions({ payment }: { payment: PaymentRecord }): JSX.Element | null {
  const { paymentId, status } = payment;
  const offer = (
    name: Message,
    text: Message,
    change: (fields: Record<string, string>) => Promise<{ payment?: PaymentRecord }>,
    fields?: JSX.Element,
  ) => {
    const submit = async (given: Record<string, string>) =>
      t("Payment status: {state}", { state: paymentState((await change(given)).payment!)[0] });
    return (
      <ActionButton
        name={translate(name)}
        run={() =>
          confirmAction({
            title: translate(name),
            lines: [paymentSummary(payment), translate(text)],
            fields,
            button: translate(name),
            submit,
          })}
      />
    );
  };
  if (status === "refunded") return null;
  if (status === "completed") {
    return <ActionButton name={t("Record refund")} run={() => confirmRefund(payment.paymentId)} />;
  }
  if (payment.placeName) return <DecisionButtons payment={payment} />;
  return (
    <>
      {offer(msg("Check with Campay"), msg("If Campay confirms the payment, the storage will be added."), () =>
        call("ReconcilePayment", { paymentId }))}
      {!payment.transactionRef &&
        offer(
          msg("Set reference"),
          msg("If Campay confirms the payment, the storage will be added."),
          ({ transactionRef }) =>
            call("SetPaymentReference", { paymentId, transactionRef }),
          <Field label={t("Campay reference")} name="transactionRef" required />,
        )}
      {(status === "processing" || payment.attention) &&
        offer(
          msg("Close payment"),
          msg("No storage will be added now. If the payment arrives later, the storage will still be added."),
          ({ reason }) =>
            call("ClosePayment", { paymentId, reason }),
          <ReasonField required />,
        )}
    </>
  );
}
