/** Run file-reading jobs in the web worker. */
import { connectionError } from "../../../lib/api.ts";
import { trustedWorkerUrl } from "../../../lib/scripts.ts";
import type { Jobs } from "./worker.ts";

let worker: Worker | undefined;
let lastJobId = 0;
const pendingJobs = new Map<number, { resolve(result: never): void; reject(error: Error): void }>();

/**
 * Run a job in the worker and return its result, or undefined if the file can't be read.
 *
 * Raises: ApiError if the worker failed to load.
 */
export function runInWorker<Job extends keyof Jobs>(
  job: Job,
  file: File,
): Promise<Awaited<ReturnType<Jobs[Job]>> | undefined> {
  return new Promise((resolve, reject) => {
    pendingJobs.set(++lastJobId, { resolve, reject });
    (worker ??= startWorker()).postMessage({ id: lastJobId, job, file });
  });
}

function startWorker(): Worker {
  const fresh = new Worker(trustedWorkerUrl(document.querySelector<HTMLMetaElement>("meta[name=worker]")!.content));
  fresh.onmessage = ({ data: { id, result } }) => {
    pendingJobs.get(id)?.resolve(result as never);
    pendingJobs.delete(id);
  };
  fresh.onerror = () => {
    worker = undefined;
    for (const { reject } of pendingJobs.values()) reject(connectionError());
    pendingJobs.clear();
  };
  return fresh;
}
