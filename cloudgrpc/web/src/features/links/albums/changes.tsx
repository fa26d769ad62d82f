/** Add files to a new or existing album, and remove them from an album. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { formatDate } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { navigate } from "../../../lib/router.ts";
import type { AlbumInfo } from "../../../lib/rpc_types.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, IconButton } from "../../../ui/parts.tsx";
import { type Entry, refresh, selection } from "../../files/index.ts";
import { changeMembers } from "../album_items.ts";
import { addEntries, useCopiesNote } from "./copies.ts";
import { AlbumSummary, allAlbums } from "./parts.tsx";

export function addToAlbum(entries: Entry[]): Promise<unknown> {
  return openDialog((close) => <AlbumPicker entries={entries} close={() => close()} />);
}

export async function removeFromAlbum(albumId: string, fileIds: string[]): Promise<void> {
  try {
    await changeMembers(albumId, "removedIds", fileIds);
    const undo = () => changeMembers(albumId, "addedIds", fileIds).then(refresh);
    toast(t("Removed from the album. Your files weren't deleted."), undo);
  } catch (error) {
    toast(errorText(error));
  }
  await refresh();
}

function AlbumPicker({ entries, close }: { entries: Entry[]; close: () => void }): JSX.Element {
  const [albums, work] = [useLoaded(allAlbums), useAsyncAction()];
  // so that retrying after a lost connection doesn't create a second album
  const created = useRef<AlbumInfo | undefined>(undefined);
  const dated = [...entries].sort((one, other) => getEntryDate(one).getTime() - getEntryDate(other).getTime());
  const note = useCopiesNote(entries);
  const create = ({ name }: Record<string, string>) =>
    work.run(async () => {
      created.current ??= (await call("SharingService/CreateAlbum", { name })).album;
      await addEntries(created.current?.albumId ?? "", dated);
      close();
      navigate(`/albums/${created.current?.albumId}`);
    });
  const add = ({ albumId = "", name = "" }: AlbumInfo) =>
    work.run(async () => {
      await addEntries(albumId, dated);
      close();
      selection.value = { ...selection.value, picked: new Set() };
      toast(t("Added to “{name}”.", { name }));
    });
  return (
    <>
      <header>
        <h2>{t("Add to album")}</h2>
        <IconButton icon="close" name={t("Close")} onClick={close} />
      </header>
      <div class="body">
        {note && <p class="hint">{note}</p>}
        <form class="field" onSubmit={submitHandler(create)}>
          <label for="album-name">{t("New album")}</label>
          <div class="joined">
            <input
              class="input"
              id="album-name"
              name="name"
              defaultValue={formatDate(getEntryDate(dated[0]), { month: "long", year: "numeric" })}
              onFocus={({ currentTarget }) => currentTarget.select()}
              autocomplete="off"
              required
            />
            <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Create")}</button>
          </div>
          <FieldError id="album-error" error={work.error} />
        </form>
        <Shown of={albums}>
          {(found) =>
            found.length > 0 && (
              <ul class="album-choices">
                {found.map((album) => (
                  <li key={album.albumId}>
                    <button type="button" onClick={() => add(album)}>
                      <AlbumSummary album={album} />
                    </button>
                  </li>
                ))}
              </ul>
            )}
        </Shown>
      </div>
    </>
  );
}

function getEntryDate({ media, modifiedAt }: Entry): Date {
  return media?.takenAt ? new Date(media.takenAt) : modifiedAt;
}
