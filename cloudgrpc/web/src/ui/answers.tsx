/** What a page shows while its data loads, and when that fails. */
import { type ComponentChildren, type JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Icon } from "./parts.tsx";
import { errorText, t } from "../lib/words.ts";

const PATIENCE_MS = 400;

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

/** The data, or grey rows after 400 ms, or what went wrong with a way to try again. */
export function Shown<T>({ of, children }: { of: Loaded<T>; children: (data: T) => ComponentChildren }): JSX.Element {
  if (of.data !== undefined) return <>{children(of.data)}</>;
  return of.error ? <Failed error={of.error} retry={of.reload} /> : <Waiting />;
}

export function Failed({ error, retry }: { error: unknown; retry: () => void }): JSX.Element {
  return (
    <div class="empty" role="alert">
      <Icon name="offline" />
      <h2>{t("This did not load")}</h2>
      <p>{errorText(error)}</p>
      <button type="button" class="button main" onClick={retry}>{t("Try again")}</button>
    </div>
  );
}

export function Empty({ icon, children }: { icon: string; children: ComponentChildren }): JSX.Element {
  return (
    <div class="empty">
      <Icon name={icon} />
      {children}
    </div>
  );
}

export function Waiting(): JSX.Element | null {
  const [isSlow, setSlow] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setSlow(true), PATIENCE_MS);
    return () => clearTimeout(timer);
  }, []);
  if (!isSlow) return null;
  return (
    <div class="stack loading" role="status">
      <span class="sr">{t("Loading")}</span>
      <span class="ghost a" />
      <span class="ghost b" />
      <span class="ghost" />
    </div>
  );
}
