/** Polling that keeps the admin console's data up to date. */
import { batch, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { deployment } from "../../lib/commands.ts";
import { type Loaded, useFresh } from "../../lib/loading.ts";
import type { ListNodesResponse, NodeInfo, SystemStatusResponse } from "../../lib/rpc_types.ts";
import { call } from "./api.ts";

const CLUSTER_POLL_MS = 2000;
const LIST_POLL_MS = 10_000;
const TIMEOUT_MS = 20_000;

export const cluster = signal<SystemStatusResponse>({});
export const nodes = signal<NodeInfo[]>([]);
export const nodeListResponse = signal<ListNodesResponse>({});
/** The error from the last poll, if it failed. While this is set, the signals above are out of date. */
export const clusterError = signal<unknown>(undefined);
const changeCount = signal(0);
let pollCount = 0;

async function pollCluster(): Promise<void> {
  const [number, timeoutSignal] = [++pollCount, AbortSignal.timeout(TIMEOUT_MS)];
  try {
    const status = await call("GetSystemStatus", {}, timeoutSignal);
    const list = await call("ListAllNodes", {}, timeoutSignal);
    if (number !== pollCount) return;
    batch(() => {
      deployment.value = status;
      cluster.value = status;
      nodes.value = list.nodes ?? [];
      nodeListResponse.value = list;
      clusterError.value = undefined;
    });
  } catch (error) {
    if (number === pollCount) clusterError.value = error;
  }
}

export async function watchCluster(): Promise<never> {
  while (true) {
    if (!document.hidden) await pollCluster();
    await sleep(CLUSTER_POLL_MS);
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Reload all data after the admin has made a change. */
export function notifyChanged(): void {
  changeCount.value++;
  pollCluster();
}

/** Like `useFresh`, but also reloads after each change and at regular intervals. */
export function useLive<T>(load: () => Promise<T>, filter: unknown = "", everyMs = LIST_POLL_MS): Loaded<T> {
  const key = JSON.stringify(filter);
  const loaded = useFresh(load, key);
  useEffect(() => {
    const before = changeCount.peek();
    const unsubscribe = changeCount.subscribe((count) => void (count > before && loaded.reload()));
    const timer = setInterval(() => document.hidden || loaded.reload(), everyMs);
    return () => {
      unsubscribe();
      clearInterval(timer);
    };
  }, [key]);
  return loaded;
}
