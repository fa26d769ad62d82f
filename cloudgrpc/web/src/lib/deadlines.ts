/** Deadlines on silence. When prepaid data runs out, requests don't fail: they just never get a response. */

export const SILENCE_MS = 15_000;
/** For file contents, which the gateway may first have to fetch from a slow node, or render. */
export const CONTENT_SILENCE_MS = 60_000;
/** For requests that have a large body, or go through a whole drive. */
export const LONG_SILENCE_MS = 300_000;

const BODILESS_STATUSES = [204, 205, 304];

export interface RequestOptions extends RequestInit {
  /** How long to wait for the response to start, and then for each part of it. 0 means no limit. */
  silenceMs?: number;
}

/** Like `fetch`, but aborts after a period of silence. A slow response can take as long as it needs. */
export async function fetchWithDeadline(
  url: string,
  { silenceMs = CONTENT_SILENCE_MS, ...options }: RequestOptions = {},
  onProgress = () => {},
): Promise<Response> {
  if (!silenceMs) return fetch(url, options);
  const controller = new AbortController();
  const abort = () => controller.abort();
  const waitFor = <T>(step: Promise<T>) => {
    const timer = setTimeout(abort, silenceMs);
    return step.finally(() => clearTimeout(timer));
  };
  if (options.signal?.aborted) abort();
  options.signal?.addEventListener("abort", abort);
  const response = await waitFor(fetch(url, { ...options, signal: controller.signal }));
  if (!response.body || BODILESS_STATUSES.includes(response.status)) return response;
  const reader = response.body.getReader();
  const body = new ReadableStream({
    async pull(stream) {
      const { done, value } = await waitFor(reader.read());
      onProgress();
      if (done) stream.close();
      else stream.enqueue(value);
    },
    cancel: abort,
  });
  return new Response(body, response);
}
