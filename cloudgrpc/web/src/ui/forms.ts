/** What forms and buttons share that call the gateway. */
import type { TargetedSubmitEvent } from "preact";
import { useRef, useState } from "preact/hooks";

export interface Work {
  isBusy: boolean;
  error: unknown;
  /** Do something unless it is already being done. Keeps the error. */
  run: (work: () => Promise<unknown>) => void;
}

export function useWork(): Work {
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

/** Return a handler that gets the fields of a form, by their names. */
export function submitted(
  handle: (fields: Record<string, string>) => void,
): (event: TargetedSubmitEvent<HTMLFormElement>) => void {
  return (event) => {
    event.preventDefault();
    handle(Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>);
  };
}
