/** Hide photos and folders from Photos, or unhide them. */
import { call } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { t } from "../../../lib/language.ts";
import { reportOutcome, runForEach } from "../actions/bulk_operations.ts";
import { NO_SELECTION, selection } from "../browse/selection.ts";
import type { Entry } from "../entries.ts";

const BATCH_SIZE = 100;

export async function setHidden(entries: Entry[], isHidden: boolean): Promise<void> {
  // Skip entries that are already hidden, so that Undo doesn't unhide them.
  const changed = isHidden ? entries.filter((entry) => !entry.isHidden) : entries;
  let isAnyInHiddenFolder = false;
  const outcome = await runForEach(inBatches(changed.map(({ id }) => id), BATCH_SIZE), async (fileIds) => {
    const { inHiddenFolderIds = [] } = await call("FileService/SetHidden", { fileIds, isHidden });
    if (inHiddenFolderIds.length) isAnyInHiddenFolder = true;
  }, 1);
  if (!outcome.failed.length) selection.value = { ...NO_SELECTION, current: selection.value.current };
  // Undoing a hide clears the photo's hidden setting (`removesMark`) instead of setting it to visible, which a later
  // import would treat as a deliberate choice to show the photo.
  const undo = (fileIds: string[]) => call("FileService/SetHidden", { fileIds, isHidden: true, removesMark: isHidden });
  if (isHidden) return reportOutcome(outcome, t("Hidden from Photos, but not locked. Still visible in Files."), undo);
  await reportOutcome(
    outcome,
    t(isAnyInHiddenFolder ? "Still hidden from Photos because a parent folder is hidden." : "Now visible in Photos."),
    undo,
  );
}
