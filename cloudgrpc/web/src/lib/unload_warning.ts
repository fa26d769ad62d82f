/** Make the browser ask for confirmation before closing the page. iPhones never ask. */

/** Ask for confirmation whenever `isBusy` returns true. Returns a function that removes the listener. */
export function askBeforeLeaving(isBusy: () => boolean): () => void {
  const ask = (event: BeforeUnloadEvent) => {
    if (!isBusy()) return;
    event.preventDefault();
    event.returnValue = true; // required by Chrome before version 119
  };
  addEventListener("beforeunload", ask);
  return () => removeEventListener("beforeunload", ask);
}
