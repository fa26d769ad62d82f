/** Let the browser ask before it closes the page. An iPhone never asks. */

/** Ask whenever `isBusy` says so, until the returned function is called. */
export function askBeforeLeaving(isBusy: () => boolean): () => void {
  const ask = (event: BeforeUnloadEvent) => {
    if (!isBusy()) return;
    event.preventDefault();
    event.returnValue = true; // Chrome before 119 knows only this
  };
  addEventListener("beforeunload", ask);
  return () => removeEventListener("beforeunload", ask);
}
