/** Load data for a component. */
import { useEffect, useRef, useState } from "preact/hooks";
import { isOnline } from "./api.ts";

// Returning to a tab fires several events, which should cause only one reload.
const RETURN_DELAY_MS = 100;

export interface Loaded<T> {
  data?: T;
  error?: unknown;
  /** Reload, keeping the current data until the new data arrives. */
  reload: () => Promise<void>;
  /** Replace the data immediately, for example to remove a deleted row. */
  set: (data: T) => void;
}

/** Load data when the component mounts, and whenever `key` changes. */
export function useLoaded<T>(load: () => Promise<T>, key: unknown = ""): Loaded<T> {
  const [state, setState] = useState<{ key?: unknown; data?: T; error?: unknown }>({});
  const newest = useRef(key);
  newest.current = key;
  const set = (data: T) => void (newest.current === key && setState({ key, data }));
  const fail = (error: unknown) =>
    void (newest.current === key && setState((last) => ({ ...last.key === key && last, key, error })));
  const reload = () => load().then(set, fail);
  useEffect(() => void reload(), [key]);
  return { ...state.key === key && state, reload, set };
}

/**
 * Like `useLoaded`, for data that others can change. It reloads when the tab regains focus or the connection returns.
 */
export function useFresh<T>(load: () => Promise<T>, key: unknown = ""): Loaded<T> {
  const loaded = useLoaded(load, key);
  const reload = useRef(loaded.reload);
  reload.current = loaded.reload;
  useEffect(() => onReturn(() => reload.current()), []);
  return loaded;
}

/** Call `listener` whenever the tab regains focus or the connection returns. Return a function that stops this. */
function onReturn(listener: () => void): () => void {
  let timer = 0;
  const schedule = () => {
    clearTimeout(timer);
    timer = self.setTimeout(() => document.hidden || listener(), RETURN_DELAY_MS);
  };
  let wasOnline = isOnline.peek();
  const unsubscribe = isOnline.subscribe((online) => {
    if (online && !wasOnline) schedule();
    wasOnline = online;
  });
  addEventListener("focus", schedule);
  addEventListener("online", schedule);
  document.addEventListener("visibilitychange", schedule);
  return () => {
    clearTimeout(timer);
    unsubscribe();
    removeEventListener("focus", schedule);
    removeEventListener("online", schedule);
    document.removeEventListener("visibilitychange", schedule);
  };
}
