/** Make the browser ask for confirmation before closing the page. iPhones never ask. */

const busyChecks = new Set<() => boolean>();

/** Ask for confirmation whenever `isBusy` returns true. Returns a function that removes the listener. */
export function askBeforeLeaving(isBusy: () => boolean): () => void {
  const ask = (event: BeforeUnloadEvent) => {
    if (!isBusy()) return;
    event.preventDefault();
    event.returnValue = true; // required by Chrome before version 119
  };
  addEventListener("beforeunload", ask);
  busyChecks.add(isBusy);
  return () => {
    removeEventListener("beforeunload", ask);
    busyChecks.delete(isBusy);
  };
}

/** Return whether leaving the page now would lose work, such as uploads or unsaved text. */
export function hasUnfinishedWork(): boolean {
  return [...busyChecks].some((isBusy) => isBusy());
}
