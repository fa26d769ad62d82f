/** Requests that report upload progress, which `fetch` can't do. */
import { ApiError, connectionError, isOnline, readError, send, signInAgain } from "../../../lib/api.ts";
import { recordProgress } from "../../../lib/connection.ts";

/**
 * Send one request. `onSent` is called with the number of body bytes sent so far.
 *
 * Raises: ApiError.
 */
export type Transmit = (
  method: string,
  url: string,
  options: { headers: Record<string, string>; body?: Blob; onSent?: (bytes: number) => void },
) => Promise<Response>;

const STALL_TIMEOUT_MS = 60_000; // a connection that stalls for this long is dead
const RESPONSE_TIMEOUT_MS = 300_000; // after the last byte, the server may re-read a large file before confirming
/** The statuses, besides 502 to 504, with which a proxy ends a request that's taking too long. */
const REQUEST_CUT_OFF = /^http_(408|499)$/;

/** Return a request function that's aborted by `signal`. If the session has ended, it prompts for sign-in. */
export function createTransmit(signal: AbortSignal): Transmit {
  return async (method, url, { headers, body, onSent }) => {
    while (true) {
      try {
        if (!body) return await send(url, { method, headers, signal });
        const answer = await sendWithProgress(method, url, headers, body, signal, onSent);
        if (answer.ok) return answer;
        const error = await readError(answer);
        throw REQUEST_CUT_OFF.test(error.code) ? connectionError() : error;
      } catch (error) {
        // A HEAD response has no body with an error code, so check the status too.
        if (!(error instanceof ApiError && /^(session_ended|http_401)$/.test(error.code))) throw error;
        await signInAgain();
      }
    }
  };
}

function sendWithProgress(
  method: string,
  url: string,
  headers: Record<string, string>,
  body: Blob,
  signal: AbortSignal,
  onSent?: (bytes: number) => void,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const request = new XMLHttpRequest();
    const stop = () => request.abort();
    let timer = 0;
    const resetTimeout = (ms: number) => {
      clearTimeout(timer);
      timer = self.setTimeout(stop, ms);
    };
    request.open(method, url);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded }) => {
      resetTimeout(STALL_TIMEOUT_MS);
      recordProgress();
      onSent?.(loaded);
    };
    request.upload.onload = () => resetTimeout(RESPONSE_TIMEOUT_MS);
    request.onload = () => {
      isOnline.value = true;
      resolve(toResponse(request));
    };
    request.onerror = request.onabort = () => reject(signal.aborted ? signal.reason : connectionError());
    request.onloadend = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", stop);
    };
    signal.addEventListener("abort", stop);
    resetTimeout(STALL_TIMEOUT_MS);
    request.send(body);
  });
}

function toResponse(request: XMLHttpRequest): Response {
  const headers = request.getAllResponseHeaders().trim().split("\r\n").filter(Boolean).map((line) => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon), line.slice(colon + 1).trim()] as [string, string];
  });
  return new Response(request.response || null, { status: request.status, headers });
}
