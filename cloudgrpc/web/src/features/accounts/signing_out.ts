/** Signing out deletes the data stored on the device, so ask for confirmation if there are unsaved drafts. */
import { inDrafts } from "../../lib/database.ts";
import { formatList } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import { signOut } from "../../lib/session.ts";
import { confirmAction } from "../../ui/dialogs.tsx";

export async function confirmAndSignOut(): Promise<void> {
  const drafts = await inDrafts<{ name: string }[]>("readonly", (store) => store.getAll()) ?? [];
  const names = formatList(drafts.map(({ name }) => withoutMarks(name)));
  const text = t("If you sign out, you'll lose your unsaved changes to: {names}", { names });
  if (!names || await confirmAction({ title: t("Sign out without saving?"), text, button: t("Sign out") })) {
    await signOut();
  }
}
