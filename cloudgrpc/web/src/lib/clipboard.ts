/** Copy text to the clipboard, even over plain HTTP, where browsers only offer the legacy copy command. */

/** Copy text, and return whether the browser allowed it. */
export function copyText(text: string): Promise<boolean> {
  if (!navigator.clipboard) return Promise.resolve(copyByCommand(text));
  return navigator.clipboard.writeText(text).then(() => true, () => false);
}

/** Copy text by selecting it in a hidden field. If a dialog is open, nothing outside it can be selected. */
function copyByCommand(text: string): boolean {
  const focused = document.activeElement as HTMLElement | null;
  const field = Object.assign(document.createElement("textarea"), { value: text, readOnly: true });
  Object.assign(field.style, { position: "fixed", top: "0", opacity: "0" });
  (focused?.closest("dialog") ?? document.body).append(field);
  field.select();
  const isCopied = document.execCommand("copy");
  field.remove();
  focused?.focus();
  return isCopied;
}
