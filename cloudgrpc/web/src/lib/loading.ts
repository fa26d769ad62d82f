/** Load data for a component. */
import { useEffect, useRef, useState } from "preact/hooks";

export interface Loaded<T> {
  data?: T;
  error?: unknown;
  /** Load again. What is known stays until then. */
  reload: () => Promise<void>;
  /** Show other data at once, for example without a deleted row. */
  set: (data: T) => void;
}

/** Load data when the component appears, and whenever `key` changes. */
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
