/** The form that asks for a name and a folder before a scan or a shared file is uploaded. */
import type { JSX } from "preact";
import { call, isGone, isOnline, type Responses } from "../../lib/api.ts";
import { t } from "../../lib/language.ts";
import { pathTo } from "../../lib/router.ts";
import { useFresh } from "../../lib/loading.ts";
import { formatList } from "../../lib/format.ts";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { FieldError, FileName, Icon, KindIcon } from "../../ui/parts.tsx";
import { splitPath } from "../files/index.ts";
import { askForFolder, hasReaders, listReaders, selectStem } from "../files/later.ts";
import type { Destination, Folder } from "./destinations.ts";

// Leaves room for accents and an extension within the server's limit of 255 bytes.
const MAX_NAME_CHARS = 120;

type ResolvedFolder = Responses["FileService/ResolvePath"];

interface Props {
  /** The suggested name, or undefined for several files, which keep their names. */
  name: string | undefined;
  destination: Destination;
  onChange: (destination: Destination) => void;
  isDisabled?: boolean;
  save: (name: string, folder: Folder) => Promise<unknown>;
  discard: () => void;
}

export function SaveForm({ name, destination, onChange, isDisabled = false, save, discard }: Props): JSX.Element {
  const chosen = destination.folder ?? { folderId: "", path: "/", name: t("Files") };
  const { folderId } = chosen;
  const { data, error, isStale } = useFresh(
    () => call("FileService/ResolvePath", { folderId, withMembers: true }),
    folderId,
  );
  // The folder may have been renamed or moved since it was chosen.
  const folder = data ? toFolder(folderId, data) : chosen;
  const isUnavailable = isGone(error) || data?.permission === "read";
  const work = useAsyncAction();
  const choose = async () => {
    const picked = await askForFolder(t("Choose a folder"), t("Save here"), []);
    if (picked) {
      onChange({ ...destination, folder: { folderId: picked.id, name: picked.name, path: picked.url } });
    }
  };
  const submit = submitHandler((fields) => {
    if (isUnavailable) choose();
    else if (!isDisabled) work.run(() => save(name === undefined ? "" : toFileName(fields.name, name), folder));
  });
  return (
    <form class="stack save-form" onSubmit={submit}>
      {name !== undefined && (
        <div class="field">
          <label for="save-name">{t("Name")}</label>
          <input
            class="input"
            id="save-name"
            name="name"
            value={destination.name ?? name}
            onInput={({ currentTarget }) => onChange({ ...destination, name: currentTarget.value })}
            maxLength={MAX_NAME_CHARS}
            autocomplete="off"
            required
            onFocus={({ currentTarget }) => selectStem(currentTarget)}
          />
        </div>
      )}
      <div class="field">
        <span class="label" id="save-folder-label">{t("Folder")}</span>
        <button
          type="button"
          class="button wide"
          id="save-folder"
          aria-labelledby="save-folder-label save-folder"
          onClick={choose}
        >
          <KindIcon kind="folder" />
          <FileName name={folder.name} isFolder />
          <Icon name="next" class="s turns" />
        </button>
        <FieldError id="save-error" error={work.error} />
      </div>
      <div class="buttons">
        <p class={isUnavailable ? "error" : "hint"} role="status">
          {isUnavailable
            ? t("The folder you chose is no longer available.")
            : data && !isStale && isOnline.value && describeAudience(data)}
        </p>
        <button type="submit" class="button main" aria-disabled={isDisabled || work.isBusy}>
          <span>{isUnavailable ? t("Choose a folder") : t("Save to “{folder}”", { folder: folder.name })}</span>
        </button>
      </div>
      <div>
        <button type="button" class="button" onClick={discard}>{t("Discard")}</button>
      </div>
    </form>
  );
}

function toFolder(folderId: string, { folder, path, permission }: ResolvedFolder): Folder {
  const url = permission === "own" ? pathTo(splitPath(path)) : `/shared/${folderId}`;
  return { folderId, path: url, name: folder?.folderName || t("Files") };
}

function describeAudience({ audience, permission, ownerEmail }: ResolvedFolder): string {
  if (hasReaders(audience)) return t("Shared with {who}", { who: formatList(listReaders(audience)) });
  return permission === "own" ? t("Only you") : t("Shared with {who}", { who: ownerEmail });
}

/**
 * Return the typed name with the suggested name's extension. Slashes are replaced, so that "Invoice 3/2027" doesn't
 * create a folder.
 */
function toFileName(typed: string, suggested: string): string {
  const name = (typed.trim() || suggested).replaceAll("/", "-");
  const [extension = ""] = /\.\w+$/.exec(suggested) ?? [];
  return name.toLowerCase().endsWith(extension.toLowerCase()) ? name : name + extension;
}
