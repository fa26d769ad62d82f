/** Add files to a new or existing album, and remove them from an album. */
import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { written } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { go } from "../../../lib/router.ts";
import type { AlbumInfo } from "../../../lib/rpc_types.ts";
import { Shown } from "../../../ui/answers.tsx";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import { submitted, useWork } from "../../../ui/forms.ts";
import { FieldError, IconButton } from "../../../ui/parts.tsx";
import { type Entry, refresh, selection } from "../../files/index.ts";
import { changeMembers } from "../members.ts";
import { addEntries, copyNote } from "./copies.ts";
import { allAlbums, Summary } from "./parts.tsx";

export function addToAlbum(entries: Entry[]): Promise<unknown> {
  return openDialog((close) => <Choice entries={entries} close={() => close()} />);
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

function Choice({ entries, close }: { entries: Entry[]; close: () => void }): JSX.Element {
  const [albums, work] = [useLoaded(allAlbums), useWork()];
  // so that retrying after a lost connection doesn't create a second album
  const created = useRef<AlbumInfo | undefined>(undefined);
  const dated = [...entries].sort((one, other) => dateOf(one).getTime() - dateOf(other).getTime());
  const note = copyNote(entries);
  const create = ({ name }: Record<string, string>) =>
    work.run(async () => {
      created.current ??= (await call("SharingService/CreateAlbum", { name })).album;
      await addEntries(created.current?.albumId ?? "", dated);
      close();
      go(`/albums/${created.current?.albumId}`);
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
        <form class="field" onSubmit={submitted(create)}>
          <label for="album-name">{t("New album")}</label>
          <div class="joined">
            <input
              class="input"
              id="album-name"
              name="name"
              defaultValue={written(dateOf(dated[0]), { month: "long", year: "numeric" })}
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
                      <Summary album={album} />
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

function dateOf({ media, modifiedAt }: Entry): Date {
  return media?.takenAt ? new Date(media.takenAt) : modifiedAt;
}
