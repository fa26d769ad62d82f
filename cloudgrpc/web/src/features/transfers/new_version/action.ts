/** The "Upload new version" menu item. */
import { t } from "../../../lib/language.ts";
import { withLater } from "../../../ui/lazy.tsx";
import type { Entry, FileAction } from "../../files/index.ts";
import { openFilePicker } from "../picker/file_picker.ts";

export function getNewVersionActions(entry: Entry): FileAction[] {
  if (entry.linkTarget || entry.parent.permission === "read") return [];
  const run = async () => {
    // Browsers only open the picker straight after a tap, so it can't wait for the rest of the code.
    const [file] = await openFilePicker("files", false);
    if (file) await withLater<typeof import("./upload.ts")>((later) => later.uploadNewVersion(entry, file));
  };
  return [{ icon: "upload", text: t("Upload new version"), run }];
}
