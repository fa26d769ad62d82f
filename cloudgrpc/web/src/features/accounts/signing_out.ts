/** Signing out deletes the data stored on the device, so ask for confirmation if anything is unsaved. */
import { isOnlyCopy, listDrafts, listKeptFiles } from "../../lib/unsaved_work.ts";
import { formatList } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import { signOut } from "../../lib/session.ts";
import { confirmAction } from "../../ui/dialogs.tsx";

export async function confirmAndSignOut(): Promise<void> {
  const drafts = await listDrafts();
  const kept = (await listKeptFiles()).filter(isOnlyCopy);
  const unsaved = [
    ...drafts.map(({ name }) => name),
    ...new Set(kept.map(({ scan, path }) => scan ? t("Scanned document") : path)),
  ];
  const names = formatList(unsaved.map(withoutMarks));
  const text = t("If you sign out, you'll lose your unsaved changes to: {names}", { names });
  if (!names || await confirmAction({ title: t("Sign out without saving?"), text, button: t("Sign out") })) {
    await signOut({ keepsUnsavedWork: false });
  }
}
