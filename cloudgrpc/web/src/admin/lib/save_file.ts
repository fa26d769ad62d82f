/** Saves a blob as a browser download. */

const REVOKE_DELAY_MS = 60_000;

export function saveFile(content: Blob, stem: string, ending: string): void {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(content);
  link.download = `${stem}-${new Date().toISOString().slice(0, 10)}.${ending}`;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), REVOKE_DELAY_MS);
}
