/** Describe a finished rewind: its result, including anything it left unchanged, and its undo. */
import type { Responses } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";

type Counts = Responses["HistoryService/PreviewRewind"]["counts"];

/** `counts` has the preview's number of files and folders per action. `failed` is the number of rejected changes. */
export function resultText(counts: Counts, failed: number): string {
  const { withheld = 0, confidential = 0, lost = 0, kept = 0, backup = 0 } = counts ?? {};
  const isPartial = withheld || confidential || lost || failed;
  const sentences = [isPartial ? t("Rewind partly completed.") : t("Rewind complete.")];
  if (withheld) sentences.push(t("Items skipped to keep them private: {n}.", { n: withheld }));
  if (confidential) sentences.push(t("Items skipped to protect “Managers only”: {n}.", { n: confidential }));
  if (lost) sentences.push(t("Items that couldn't be restored: {n}.", { n: lost }));
  if (failed) sentences.push(t("Changes that failed: {n}.", { n: failed }));
  if (kept) sentences.push(t("New photos and videos were kept."));
  if (backup) sentences.push(t("Changes made by backup apps weren't undone."));
  return sentences.join(" ");
}

/** Name what undoing the last rewind would change, which needn't be the folder that the dialog was opened for. */
export function undoText(path: string | undefined): string {
  if (!path) return t("Undo last rewind");
  return path === "/" ? t("Undo last rewind of all files") : t("Undo last rewind of “{name}”", { name: path.slice(1) });
}
