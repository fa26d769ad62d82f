/** A request to pay, kept in the browser until the gateway says what became of it. Its ID makes repeating it safe. */
import type { InitiatePaymentRequest, PaymentRecord } from "../../lib/rpc_types.ts";
import { account } from "../../lib/session.ts";
import { callOnce, isLost, recentPayments } from "./calls.ts";

export interface Order {
  request: InitiatePaymentRequest;
  placedAt: number;
}
/** Without a payment, nothing was started. Then `refusal` says why, unless the request never arrived. */
export interface Outcome {
  payment?: PaymentRecord;
  refusal?: unknown;
}

const BEGIN_MS = 60_000; // the gateway waits for Campay during this call
const REPEAT_MS = 120_000; // later, nobody expects the phone to ask for money

/** The numbers that were typed since the page loaded, by request ID. The gateway keeps only some of their digits. */
export const typedNumbers = new Map<string | undefined, string | undefined>();

function key(): string {
  return `order ${account.value?.userId}`;
}

export function keptOrder(): Order | undefined {
  return JSON.parse(localStorage.getItem(key()) ?? "null") ?? undefined;
}

export function keep(request: InitiatePaymentRequest): Order {
  const order = { request, placedAt: Date.now() };
  localStorage.setItem(key(), JSON.stringify(order));
  return order;
}

export function forget(requestId: string | undefined): void {
  if (keptOrder()?.request.requestId === requestId) localStorage.removeItem(key());
}

/** Send an order. Raises an error if its outcome is unknown. */
export async function place({ request }: Order): Promise<Outcome> {
  typedNumbers.set(request.requestId, request.phoneNumber);
  try {
    return await callOnce("PaymentService/InitiatePayment", request, BEGIN_MS);
  } catch (refusal) {
    if (isLost(refusal)) throw refusal;
    // An error does not prove that nothing was started: the database may fail after Campay was asked.
    return { payment: await paymentOf(request), refusal };
  }
}

/** Find out what became of an order without an answer, and repeat a recent one. Raises as `place` does. */
export async function recover(order: Order): Promise<Outcome> {
  const payment = await paymentOf(order.request);
  const isUnsent = !payment || payment.status === "pending";
  return isUnsent && Math.abs(Date.now() - order.placedAt) < REPEAT_MS ? place(order) : { payment };
}

/** Whether a request started this payment, or joined it after another device had started it. */
export function answers(payment: PaymentRecord, { requestId = "" }: InitiatePaymentRequest): boolean {
  return payment.requestId === requestId || !!payment.joinedRequestIds?.includes(requestId);
}

async function paymentOf(request: InitiatePaymentRequest): Promise<PaymentRecord | undefined> {
  return (await recentPayments()).find((each) => answers(each, request));
}
