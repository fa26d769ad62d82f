/** List display preferences for this device, saved in the browser. */
import { type Signal, signal } from "@preact/signals";
import { BY_NAME, type SortOrder } from "./sorting.ts";

export const order = createStoredSignal<SortOrder>("order", BY_NAME);
/** Search results have their own order, which is null for the best match first. */
export const searchOrder = signal<SortOrder | null>(null);
export const isGrid = createStoredSignal("grid", false);

function createStoredSignal<T>(key: string, first: T): Signal<T> {
  const choice = signal<T>(JSON.parse(globalThis.localStorage?.getItem(key) ?? "null") ?? first);
  choice.subscribe((value) => globalThis.localStorage?.setItem(key, JSON.stringify(value)));
  return choice;
}

export const HAS_MOUSE = globalThis.matchMedia?.("(pointer: fine)").matches;
