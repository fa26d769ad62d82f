/** Fetch an Office file and parse it in a worker. The worker is sandboxed, and is terminated if it takes too long. */
import { connectionError, fetchBytes } from "../../../lib/api.ts";
import { language, t } from "../../../lib/language.ts";
import { trustedWorkerUrl } from "../../../lib/scripts.ts";
import { contentUrl, type Entry } from "../entries.ts";
import type { Reader } from "../preview/views.ts";
import type { ReadRequest, ReadResult } from "./pages.ts";

const TIMEOUT_MS = 60_000;

/** Download and parse an Office file. `signal` aborts the download and the worker. Raises: ApiError. */
export async function readOffice(entry: Entry, reader: Reader, signal: AbortSignal): Promise<ReadResult> {
  const worker = new Worker(trustedWorkerUrl(`/static/${reader}.js`)); // loads beside the file
  const answer = new Promise<ReadResult>((resolve, reject) => {
    worker.onmessage = ({ data }) => resolve(data);
    worker.onmessageerror = () => resolve({ refusal: "damaged" });
    worker.onerror = (event) => event.message ? resolve({ refusal: "damaged" }) : reject(connectionError());
    signal.addEventListener("abort", () => reject(signal.reason));
  });
  let timer = 0;
  const ask = async (): Promise<ReadResult> => {
    const wording = { language: language.value, pictureMark: t("[image]"), equationMark: t("[equation]") };
    const question: ReadRequest = { bytes: await fetchBytes(contentUrl(entry), { signal }), wording };
    worker.postMessage(question, [question.bytes.buffer]);
    return new Promise((resolve) => timer = self.setTimeout(() => resolve({ refusal: "large" }), TIMEOUT_MS));
  };
  try {
    return await Promise.race([answer, ask()]);
  } finally {
    clearTimeout(timer);
    worker.terminate();
  }
}
