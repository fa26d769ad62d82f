/** Run file-reading jobs in the web worker. */
import { lostLine } from "../../../lib/api.ts";
import { workerAddress } from "../../../lib/scripts.ts";
import type { Jobs } from "./worker.ts";

let worker: Worker | undefined;
let count = 0;
const waiting = new Map<number, { resolve(result: never): void; reject(error: Error): void }>();

/**
 * Run a job in the worker and return its result, or undefined if the file can't be read.
 *
 * Raises: ApiError if the worker failed to load.
 */
export function inWorker<Job extends keyof Jobs>(
  job: Job,
  file: File,
): Promise<Awaited<ReturnType<Jobs[Job]>> | undefined> {
  return new Promise((resolve, reject) => {
    waiting.set(++count, { resolve, reject });
    (worker ??= started()).postMessage({ id: count, job, file });
  });
}

function started(): Worker {
  const fresh = new Worker(workerAddress(document.querySelector<HTMLMetaElement>("meta[name=worker]")!.content));
  fresh.onmessage = ({ data: { id, result } }) => {
    waiting.get(id)?.resolve(result as never);
    waiting.delete(id);
  };
  fresh.onerror = () => {
    worker = undefined;
    for (const { reject } of waiting.values()) reject(lostLine());
    waiting.clear();
  };
  return fresh;
}
