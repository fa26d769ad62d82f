/** Share the user's photo folder. This creates a regular share, which the recipient can open as a timeline. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { splitPath } from "../../files/index.ts";
import { foldersIn } from "../../files/later.ts";
import { showView, View } from "../panel/navigation.tsx";
import { Button } from "../panel/rows.tsx";
import { share } from "../panel/share.tsx";

// The destination folder for web app backups and Google Photos imports.
const DEFAULT_PHOTO_FOLDER = "Photos";

export function sharePhotos(): Promise<unknown> {
  return showView((close) => <PhotoSharing close={() => close()} />);
}

function PhotoSharing({ close }: { close: () => void }): JSX.Element {
  const loaded = useLoaded(readFolders);
  const [chosenId, setChosenId] = useState("");
  const folderId = chosenId || loaded.data?.suggestedId || "";
  const choosePeople = () => {
    const name = loaded.data?.folders.find(({ id }) => id === folderId)?.name ?? "";
    share({ fileId: folderId, name, isFolder: true }, { addsPeople: true });
    close();
  };
  const footer = folderId && <Button look="main" run={choosePeople}>{t("Add people")}</Button>;
  return (
    <View title={t("Share my photos")} footer={footer}>
      <Shown of={loaded}>
        {({ folders }) =>
          !folders.length
            ? <p>{t("First, move your photos into a folder or back up your phone.")}</p>
            : (
              <div class="field">
                <label for="photo-folder">{t("Folder")}</label>
                <select
                  class="input"
                  id="photo-folder"
                  value={folderId}
                  onChange={({ currentTarget }) => setChosenId(currentTarget.value)}
                >
                  {!folderId && <option value="" />}
                  {folders.map(({ id, name }) => <option key={id} value={id}>{withoutMarks(name)}</option>)}
                </select>
                <p class="hint">
                  {t(
                    "People you share with will see everything in this folder, including captions, locations and photos you add later.",
                  )}
                </p>
                <p class="hint">
                  {t(
                    "People you share with won't see hidden photos in their timeline, but can still open them from the folder.",
                  )}
                </p>
              </div>
            )}
      </Shown>
    </View>
  );
}

/** Return the top-level folders and a suggestion: the default photo folder, or the one with the newest photo. */
async function readFolders() {
  const [all, { found = [] }] = await Promise.all([foldersIn(""), call("FileService/ListPhotos", { pageSize: 1 })]);
  // Leave out hidden folders so that locked photos can't be shared by accident.
  const folders = all.filter(({ isHidden }) => !isHidden);
  const findFolder = (wanted: string) => folders.find(({ name }) => name === wanted);
  const suggested = findFolder(DEFAULT_PHOTO_FOLDER) ?? findFolder(splitPath(found[0]?.path)[0]);
  return { folders, suggestedId: suggested?.id };
}
