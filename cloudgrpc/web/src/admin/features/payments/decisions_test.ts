import { deepStrictEqual as equal } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import type { FakeGateway } from "../../../lib/testing/fake_gateway.ts";
import { takeDialogProps } from "../../../ui/testing/dialogs.ts";
import type { ConfirmOptions } from "../../ui/confirmations.tsx";
import { askToConfirm } from "./decisions.tsx";
import { MarkReturnedButton, PaymentActions } from "./payment.tsx";

const CREATED_AT = "2030-01-15T12:00:00Z";
const ORDER = {
  paymentId: "order",
  amountXaf: 500,
  currency: "XAF",
  operatorReference: "CLAIMED",
  createdAt: CREATED_AT,
};

/** Answer one of the console's methods, and return the list of its requests. */
function serve(gateway: FakeGateway, method: string, answer: (request: typeof ORDER) => object = () => ({})): object[] {
  const requests: object[] = [];
  gateway.onRoute(`POST /admin/api/${method}`, ({ body }) => {
    const request = JSON.parse(String(body));
    requests.push(request);
    return Response.json(answer(request));
  });
  return requests;
}

browserTest("transfer is only confirmed on submit, for the claim shown and the amount typed", async ({ gateway }) => {
  serve(gateway, "ListTransactions");
  const confirmed = serve(gateway, "ConfirmPayment");
  askToConfirm({ payment: ORDER });
  const { submit } = await takeDialogProps<ConfirmOptions>();
  equal(confirmed, []);
  await submit({ typedId: "TYPED", amount: "450", difference: "prorate" });
  const typed = { transactionId: "TYPED", receivedAmount: 450, difference: "prorate" };
  equal(confirmed, [{ paymentId: "order", claimedId: "CLAIMED", attach: true, ...typed }]);
});

browserTest("transaction that may already be counted needs a second confirmation", async ({ gateway }) => {
  serve(gateway, "ListTransactions", () => ({ transactions: [{ maybeCountedPaymentId: "earlier" }] }));
  const confirmed = serve(gateway, "ConfirmPayment");
  askToConfirm({ payment: ORDER });
  const { submit } = await takeDialogProps<ConfirmOptions>();
  equal([typeof await submit({ typedId: "TYPED", amount: "500" }), confirmed], ["function", []]);
});

browserTest("refund is only recorded on submit, and for a gift it goes to the purchase", async ({ gateway }) => {
  serve(gateway, "ListPayments", ({ paymentId }) => ({
    payments: [{ ...ORDER, paymentId }],
    refundPreview: paymentId === "gift" ? { giftPurchaseId: "purchase" } : undefined,
  }));
  const refunded = serve(gateway, "RefundPayment", () => ({ payment: { status: "refunded" } }));
  PaymentActions({ payment: { paymentId: "gift", status: "completed" } })!.props.run();
  const { submit } = await takeDialogProps<ConfirmOptions>();
  equal(refunded, []);
  await submit({ reason: "Bought twice" });
  equal(refunded, [{ paymentId: "purchase", reason: "Bought twice" }]);
});

browserTest("money that is owed is only marked as returned on submit", async ({ gateway }) => {
  const marked = serve(gateway, "MarkMoneyReturned");
  equal(MarkReturnedButton({ payment: ORDER }), null);
  MarkReturnedButton({ payment: { ...ORDER, owedAmount: 200 } })!.props.run();
  const { submit } = await takeDialogProps<ConfirmOptions>();
  equal(marked, []);
  await submit({});
  equal(marked, [{ paymentId: "order" }]);
});
