/** Tell the views on screen that something has changed on the server. */
import type { Method } from "./rpc_types.ts";

/** An RPC that has finished, any change to the user's files, or any action in the admin console. */
export type Change = Method | "files" | "admin";

const listeners = new Set<(change: Change) => void>();

export function announceChange(change: Change): void {
  for (const listener of listeners) listener(change);
}

/** Return a function that stops listening. */
export function onChange(listener: (change: Change) => void): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}
