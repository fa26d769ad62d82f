/** Create a text file and open it in the editor. */
import { ApiError } from "../../../lib/api.ts";
import { fileKind } from "../../../lib/kinds.ts";
import { t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { currentDestination } from "../destination.ts";
import { askForName } from "../dialogs/name.tsx";
import { editorUrl } from "../entries.ts";
import { isText } from "../preview/views.ts";
import { createEmptyFile, isNameTaken } from "./drafts.ts";

export async function newTextFile(): Promise<void> {
  const { folderId, path, refusal } = currentDestination();
  if (refusal) return toast(refusal);
  const use = (typed: string) => {
    const hasEnding = /\.\w+$/.test(typed) && isText({ name: typed, mime: "", kind: fileKind(typed) });
    const name = hasEnding || !typed ? typed : `${typed}.txt`;
    return createEmptyFile(folderId, name).catch((error) => {
      throw isNameTaken(error) ? new ApiError("name_taken", "", { name }) : error;
    });
  };
  const id = await askForName({ title: t("New text file"), button: t("Create"), name: "Notes.txt", use });
  if (id) navigate(editorUrl(id, path));
}
