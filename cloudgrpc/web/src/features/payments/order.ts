/** A payment request, saved in the browser until the gateway reports its outcome. The request ID makes retries safe. */
import type { InitiatePaymentRequest, PaymentRecord } from "../../lib/rpc_types.ts";
import { account } from "../../lib/session.ts";
import { callOnce, isLost, recentPayments } from "./calls.ts";

export interface Order {
  request: InitiatePaymentRequest;
  placedAt: number;
}
/**
 * If `payment` is missing, no payment was started. `refusal` then gives the reason, unless the request never arrived.
 */
export interface Outcome {
  payment?: PaymentRecord;
  refusal?: unknown;
}

const BEGIN_MS = 60_000; // the gateway waits for Campay during this request
const REPEAT_MS = 120_000; // after this long, the customer no longer expects a payment prompt on their phone

/** Phone numbers entered since the page loaded, by request ID. The gateway only stores some of the digits. */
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

/** Send an order. Throws if the outcome is unknown. */
export async function place({ request }: Order): Promise<Outcome> {
  typedNumbers.set(request.requestId, request.phoneNumber);
  try {
    return await callOnce("PaymentService/InitiatePayment", request, BEGIN_MS);
  } catch (refusal) {
    if (isLost(refusal)) throw refusal;
    // An error doesn't prove that no payment was started: the database may fail after the request to Campay.
    return { payment: await paymentOf(request), refusal };
  }
}

/**
 * Look up the outcome of an order that got no response, and retry it if it's recent and unsent. Throws like `place`.
 */
export async function recover(order: Order): Promise<Outcome> {
  const payment = await paymentOf(order.request);
  const isUnsent = !payment || payment.status === "pending";
  return isUnsent && Math.abs(Date.now() - order.placedAt) < REPEAT_MS ? place(order) : { payment };
}

/** Whether the request started this payment, or joined it after another device started it. */
export function answers(payment: PaymentRecord, { requestId = "" }: InitiatePaymentRequest): boolean {
  return payment.requestId === requestId || !!payment.joinedRequestIds?.includes(requestId);
}

async function paymentOf(request: InitiatePaymentRequest): Promise<PaymentRecord | undefined> {
  return (await recentPayments()).find((each) => answers(each, request));
}
