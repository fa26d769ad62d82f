/** Shared helpers for forms and buttons that call the gateway. */
import type { TargetedSubmitEvent } from "preact";
import { useRef, useState } from "preact/hooks";

export interface AsyncAction {
  isBusy: boolean;
  error: unknown;
  /** Run `work` unless a run is already in progress. Any failure is stored in `error`. */
  run: (work: () => Promise<unknown>) => void;
}

export function useAsyncAction(): AsyncAction {
  const [state, setState] = useState<{ isBusy: boolean; error?: unknown }>({ isBusy: false });
  const isBusy = useRef(false);
  const run = async (work: () => Promise<unknown>) => {
    if (isBusy.current) return;
    isBusy.current = true;
    setState({ isBusy: true });
    let error: unknown;
    try {
      await work();
    } catch (caught) {
      error = caught;
    }
    isBusy.current = false;
    setState({ isBusy: false, error });
  };
  return { isBusy: state.isBusy, error: state.error, run };
}

/** Return a submit handler that passes the form's fields, keyed by name, to `handle`. */
export function submitHandler(
  handle: (fields: Record<string, string>) => void,
): (event: TargetedSubmitEvent<HTMLFormElement>) => void {
  return (event) => {
    event.preventDefault();
    handle(Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>);
  };
}
