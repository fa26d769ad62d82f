/** Signing out deletes the data stored on the device, so ask for confirmation if there are unsaved drafts. */
import { inDrafts } from "../../lib/database.ts";
import { listed } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { withoutMarks } from "../../lib/marks.ts";
import { signOut } from "../../lib/session.ts";
import { ask } from "../../ui/dialogs.tsx";

export async function askAndSignOut(): Promise<void> {
  const drafts = await inDrafts<{ name: string }[]>("readonly", (store) => store.getAll()) ?? [];
  const names = listed(drafts.map(({ name }) => withoutMarks(name)));
  const text = t("If you sign out, you'll lose your unsaved changes to: {names}", { names });
  if (!names || await ask({ title: t("Sign out without saving?"), text, button: t("Sign out") })) await signOut();
}
