/** The loader, which reads data for a view and keeps it up to date. The newest request always wins. */
import { signal } from "@preact/signals";
import { useEffect, useMemo } from "preact/hooks";
import { isConnectionError, isError } from "./api.ts";
import { type Change, onChange } from "./changes.ts";
import { isOnline, onReconnect } from "./connection.ts";

// Returning to a tab fires several events, and changes come in bursts. Each should cause only one reload.
const DEBOUNCE_MS = 100;
const RETRY_MS = 5000;

interface LoadState<T> {
  data?: T;
  /** Why the newest request failed. Any `data` is from an earlier one. */
  error?: unknown;
  /** Whether `data` is being reloaded, or failed to reload. If so, never use it to say who has access. */
  isStale?: boolean;
}

export interface Loaded<T> extends LoadState<T> {
  /** Reload, keeping the current data until the new data arrives. */
  reload: () => Promise<void>;
  /** Replace the data immediately, for example to remove a deleted row. Requests in progress are ignored. */
  set: (data: T) => void;
}

export interface LoadOptions<T> {
  /** Reload when the user returns to the tab, or the connection returns. */
  onReturn?: boolean;
  /** The pause between reloads while the tab is visible. 0 means no polling. */
  pollMs?: number | ((state: LoadState<T>) => number);
  reloadAfter?: Change[];
  /** Set this if loading changes something or is costly, so that it isn't retried after a connection error. */
  isManual?: boolean;
}

export class Loader<T> {
  readonly state = signal<LoadState<T>>({});
  private newest: Promise<void> | undefined;
  private timer = 0;
  private isStopped = false;
  private isDue = false;

  constructor(public load: () => Promise<T>, public options: LoadOptions<T> = {}) {}

  /** Load the data and keep it up to date. Return a function that stops this. */
  start(): () => void {
    const resume = () => {
      if (this.options.onReturn || this.isDue || this.shouldRetry()) this.reloadSoon();
    };
    const stopReconnects = onReconnect(resume);
    const stopChanges = onChange((change) => {
      if (this.options.reloadAfter?.includes(change)) this.reloadSoon();
    });
    const events = [[self, "focus"], [self, "online"], [document, "visibilitychange"]] as const;
    for (const [target, kind] of events) target.addEventListener(kind, resume);
    this.isStopped = false;
    this.read();
    return () => {
      this.isStopped = true;
      clearTimeout(this.timer);
      stopReconnects();
      stopChanges();
      for (const [target, kind] of events) target.removeEventListener(kind, resume);
    };
  }

  reload = async (): Promise<void> => {
    if (this.isStopped) return;
    this.markStale();
    await this.read();
  };

  set = (data: T): void => this.settle({ data });

  private reloadSoon(): void {
    this.markStale();
    this.schedule(DEBOUNCE_MS);
  }

  private markStale(): void {
    this.state.value = { ...this.state.peek(), isStale: true };
  }

  private read(): Promise<void> {
    clearTimeout(this.timer);
    this.isDue = false;
    const finish = (state: LoadState<T>) => this.newest === request ? this.settle(state) : this.newest;
    const request: Promise<void> = this.load().then(
      (data) => finish({ data }),
      (error) => finish({ ...this.state.peek(), error, isStale: true }),
    );
    return this.newest = request;
  }

  private settle(state: LoadState<T>): void {
    this.newest = undefined;
    // If a reload is due, this response may be from before the change that caused it.
    this.state.value = this.isDue ? { isStale: this.state.peek().isStale, ...state } : state;
    // If the user declined to sign in again, every poll would prompt them and send another email.
    if (this.isDue || this.isStopped || isError(state.error, "session_ended")) return;
    const { pollMs } = this.options;
    const pauseMs = typeof pollMs === "function" ? pollMs(state) : pollMs;
    if (pauseMs) this.schedule(pauseMs);
    else if (this.shouldRetry() && isOnline.peek()) this.schedule(RETRY_MS);
  }

  private shouldRetry(): boolean {
    return !this.options.isManual && isConnectionError(this.state.peek().error);
  }

  /** Reload after a delay. If the tab is hidden by then, wait for the user to return. */
  private schedule(delayMs: number): void {
    clearTimeout(this.timer);
    this.isDue = true;
    this.timer = self.setTimeout(() => document.hidden || this.read(), delayMs);
  }
}

/** Load data when the component mounts, and whenever `key` changes. */
export function useLoaded<T>(load: () => Promise<T>, key: unknown = "", options: LoadOptions<T> = {}): Loaded<T> {
  const loader = useMemo(() => new Loader(load), [key]);
  loader.load = load;
  loader.options = options;
  useEffect(() => loader.start(), [loader]);
  return { ...loader.state.value, reload: loader.reload, set: loader.set };
}

/** `useLoaded` with `onReturn`, for data that others can change. */
export function useFresh<T>(load: () => Promise<T>, key: unknown = "", options: LoadOptions<T> = {}): Loaded<T> {
  return useLoaded(load, key, { onReturn: true, ...options });
}
