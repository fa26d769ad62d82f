/** Polling that keeps the admin console's data up to date. */
import { signal } from "@preact/signals";
import { deployment } from "../../lib/commands.ts";
import { type Loaded, Loader, useFresh } from "../../lib/loading.ts";
import type { ListNodesResponse, NodeInfo, SystemStatusResponse } from "../../lib/rpc_types.ts";
import { announceChange } from "../../lib/changes.ts";
import { call } from "./api.ts";

const CLUSTER_POLL_MS = 2000;
const LIST_POLL_MS = 10_000;

export const cluster = signal<SystemStatusResponse>({});
export const nodes = signal<NodeInfo[]>([]);
export const nodeListResponse = signal<ListNodesResponse>({});
/** The error from the last poll, if it failed. While this is set, the signals above are out of date. */
export const clusterError = signal<unknown>(undefined);

async function fetchCluster(): Promise<{ status: SystemStatusResponse; list: ListNodesResponse }> {
  const status = await call("GetSystemStatus", {}, { isPatient: false });
  return { status, list: await call("ListAllNodes", {}, { isPatient: false }) };
}

/** Keep the signals above up to date. Return a function that stops this. */
export function watchCluster(): () => void {
  const loader = new Loader(fetchCluster, { pollMs: CLUSTER_POLL_MS, reloadAfter: ["admin"] });
  loader.state.subscribe(({ data, error }) => {
    clusterError.value = error;
    if (!data) return;
    deployment.value = data.status;
    cluster.value = data.status;
    nodes.value = data.list.nodes ?? [];
    nodeListResponse.value = data.list;
  });
  return loader.start();
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/** Reload all data after the admin has made a change. */
export function notifyChanged(): void {
  announceChange("admin");
}

/** Like `useFresh`, but also reloads after each change and at regular intervals. */
export function useLive<T>(load: () => Promise<T>, filter: unknown = "", everyMs = LIST_POLL_MS): Loaded<T> {
  return useFresh(load, JSON.stringify(filter), { pollMs: everyMs, reloadAfter: ["admin"] });
}
