/** Ask for the destination folder of a move or copy. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call, paginate } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { openDialog } from "../../../ui/dialogs.tsx";
import { FileName, Icon, IconButton, KindIcon } from "../../../ui/parts.tsx";
import { createComparator } from "../browse/sorting.ts";
import { drive } from "../drive.ts";
import { type Entry, isChangeable, OWN_ROOT, splitPath, toEntry } from "../entries.ts";
import { askForName } from "./name.tsx";

export interface Destination {
  id: string;
  name: string;
}
interface OpenFolder extends Destination {
  /** The parent folder. Going up from a shared folder leads to the user's own files. */
  above?: Destination;
  folders: Entry[];
}
interface Props {
  title: string;
  button: string;
  entries: Entry[];
  close: (folder?: Destination) => void;
}

/** Open the folder picker in the folder containing `entries`. The entries themselves can't be chosen. */
export function askForFolder(title: string, button: string, entries: Entry[]): Promise<Destination | undefined> {
  return openDialog<Destination>((close) => (
    <FolderPicker title={title} button={button} entries={entries} close={close} />
  ));
}

async function fetchFolder(folderId: string): Promise<OpenFolder> {
  const [{ folder = {}, path, permission }, folders] = await Promise.all([
    call("FileService/ResolvePath", { folderId }),
    foldersIn(folderId),
  ]);
  const above = { id: folder.parentFolderId ?? "", name: splitPath(path).at(-2) ?? t("Files") };
  const isTop = !above.id && permission === "own";
  return {
    id: folder.folderId ?? "",
    name: folder.folderName || t("Files"),
    above: isTop ? undefined : above,
    folders,
  };
}

export async function foldersIn(folderId: string): Promise<Entry[]> {
  const found: Entry[] = [];
  for await (
    const page of paginate((pageToken) => call("FileService/ListFiles", { folderId, pageToken, pageSize: 200 }))
  ) {
    found.push(...(page.folders ?? []).map((folder) => toEntry(folder, OWN_ROOT)));
    if (page.files) break; // Folders are always listed before files.
  }
  return found.sort(createComparator());
}

function FolderPicker({ title, button, entries, close }: Props): JSX.Element {
  const [id, setId] = useState(isChangeable(entries[0]) ? entries[0].parentId : "");
  const opened = useLoaded(() => fetchFolder(id), id);
  const body = useRef<HTMLDivElement>(null);
  const excluded = new Set(entries.map((entry) => entry.id));
  const enter = (folderId: string) => {
    body.current?.focus();
    setId(folderId);
  };
  const create = async () => {
    const made = await askForName({
      title: t("New folder"),
      button: t("Create"),
      use: (name) => drive.create(id, name),
    });
    if (made) enter(made);
  };
  return (
    <>
      <header>
        <h2>{title}</h2>
        <IconButton icon="close" name={t("Close")} onClick={() => close()} />
      </header>
      <div ref={body} class="body chooser" tabIndex={-1}>
        <Shown of={opened}>
          {({ name, above, folders }) => (
            <>
              <div class="buttons">
                {above && (
                  <button type="button" class="button plain" onClick={() => enter(above.id)}>
                    <Icon name="back" class="turns" />
                    <FileName name={above.name} isFolder />
                  </button>
                )}
                <h3 aria-live="polite">
                  <FileName name={name} isFolder />
                </h3>
              </div>
              <ul>
                {folders.filter((folder) => !excluded.has(folder.id)).map((folder) => (
                  <li key={folder.id}>
                    <button type="button" class="button plain wide" onClick={() => enter(folder.id)}>
                      <KindIcon kind="folder" />
                      <FileName name={folder.name} isFolder />
                      <Icon name="next" class="s turns" />
                    </button>
                  </li>
                ))}
              </ul>
            </>
          )}
        </Shown>
      </div>
      <footer>
        <button type="button" class="button" onClick={create}>
          <Icon name="folder-new" />
          {t("New folder")}
        </button>
        <button type="button" class="button main" disabled={!opened.data} onClick={() => close(opened.data)}>
          {button}
        </button>
      </footer>
    </>
  );
}
