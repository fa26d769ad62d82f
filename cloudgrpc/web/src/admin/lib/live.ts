/** Polling that keeps the admin console's data up to date. */
import { batch, signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { type Loaded, useFresh } from "../../lib/loading.ts";
import type { ListNodesResponse, NodeInfo, SystemStatusResponse } from "../../lib/rpc_types.ts";
import { call } from "./api.ts";

const CLUSTER_MS = 2000;
const LIST_MS = 10_000;
const PATIENCE_MS = 20_000;

export const cluster = signal<SystemStatusResponse>({});
export const nodes = signal<NodeInfo[]>([]);
export const offer = signal<ListNodesResponse>({});
/** The error from the last poll, if it failed. While this is set, the signals above are out of date. */
export const fault = signal<unknown>(undefined);
const changes = signal(0);
let looks = 0;

async function look(): Promise<void> {
  const [number, patience] = [++looks, AbortSignal.timeout(PATIENCE_MS)];
  try {
    const status = await call("GetSystemStatus", {}, patience);
    const list = await call("ListAllNodes", {}, patience);
    if (number !== looks) return;
    batch(() => {
      cluster.value = status;
      nodes.value = list.nodes ?? [];
      offer.value = list;
      fault.value = undefined;
    });
  } catch (error) {
    if (number === looks) fault.value = error;
  }
}

export async function watchCluster(): Promise<never> {
  while (true) {
    if (!document.hidden) await look();
    await pause(CLUSTER_MS);
  }
}

export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Reload all data after the admin has made a change. */
export function changed(): void {
  changes.value++;
  look();
}

/** Like `useFresh`, and again after each change and from time to time. */
export function useLive<T>(load: () => Promise<T>, filter: unknown = "", everyMs = LIST_MS): Loaded<T> {
  const key = JSON.stringify(filter);
  const loaded = useFresh(load, key);
  useEffect(() => {
    const before = changes.peek();
    const unsubscribe = changes.subscribe((count) => void (count > before && loaded.reload()));
    const timer = setInterval(() => document.hidden || loaded.reload(), everyMs);
    return () => {
      unsubscribe();
      clearInterval(timer);
    };
  }, [key]);
  return loaded;
}
