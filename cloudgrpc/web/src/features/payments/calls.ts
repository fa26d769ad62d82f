/** Payment requests and polling, designed for connections that may stall. */
import { useEffect } from "preact/hooks";
import {
  ApiError,
  connectionError,
  isOnline,
  type Method,
  readJson,
  type Requests,
  type Responses,
  send,
} from "../../lib/api.ts";
import type { PaymentRecord } from "../../lib/rpc_types.ts";

export const POLL_MS = 2000;
export const SLOW_POLL_MS = 10_000;
const DEFAULT_TIMEOUT_MS = 15_000;
const RECENT_PAYMENT_LIMIT = 100;

/** Make a request with a timeout and no retries. A dead mobile connection can take minutes to report an error. */
export async function callOnce<M extends Method>(
  method: M,
  request: Requests[M],
  limitMs = DEFAULT_TIMEOUT_MS,
): Promise<Responses[M]> {
  const answer = await send(`/api/${method}`, {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(request),
    signal: AbortSignal.timeout(limitMs),
  }).catch((error) => Promise.reject(error instanceof ApiError ? error : connectionError()));
  return readJson(answer);
}

export function isConnectionError(error: unknown): boolean {
  return error instanceof ApiError && error.isOffline;
}

export function isOpen({ status }: PaymentRecord): boolean {
  return status === "pending" || status === "processing";
}

/** Whether the customer sends the money directly to one of the admin's payment numbers. */
export function isTransfer({ provider }: { provider?: string }): boolean {
  return provider === "transfer";
}

/** Whether a payment may finish within seconds. Transfers take hours, so frequent polling would waste mobile data. */
export function canFinishSoon(payment: PaymentRecord): boolean {
  return isOpen(payment) && !isTransfer(payment);
}

export async function fetchRecentPayments(): Promise<PaymentRecord[]> {
  return (await callOnce("PaymentService/GetPaymentHistory", { limit: RECENT_PAYMENT_LIMIT })).payments ?? [];
}

/**
 * Fetch a payment. The status check waits for Campay, so fall back to the payment history if Campay doesn't respond.
 */
export async function readPayment(paymentId: string): Promise<Responses["PaymentService/CheckPaymentStatus"]> {
  try {
    return await callOnce("PaymentService/CheckPaymentStatus", { paymentId });
  } catch (error) {
    const payment = isConnectionError(error) && isOnline.value &&
      (await fetchRecentPayments()).find((each) => each.paymentId === paymentId);
    if (!payment) throw error;
    return { payment };
  }
}

/**
 * Poll `check` while the page is visible, one call at a time, and immediately when the user or the connection returns.
 */
export function usePolling(check: () => Promise<unknown>, everyMs: number, key: unknown = ""): void {
  useEffect(() => {
    if (!everyMs) return;
    let isBusy = false;
    const pollOnce = () => {
      if (isBusy || document.hidden) return;
      isBusy = true;
      check().finally(() => isBusy = false);
    };
    const timer = setInterval(pollOnce, everyMs);
    document.addEventListener("visibilitychange", pollOnce);
    addEventListener("online", pollOnce);
    return () => {
      clearInterval(timer);
      document.removeEventListener("visibilitychange", pollOnce);
      removeEventListener("online", pollOnce);
    };
  }, [everyMs, key]);
}
