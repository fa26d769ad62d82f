/**
 * The page that receives files from another app's share sheet. Any site can post files here, so nothing is uploaded
 * until the user confirms it.
 */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { KeptFile } from "../../lib/database.ts";
import { listKeptFiles } from "../../lib/unsaved_work.ts";
import { size } from "../../lib/format.ts";
import { fileKind, isPhoto } from "../../lib/kinds.ts";
import { plural, t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { address, navigate } from "../../lib/router.ts";
import { account } from "../../lib/session.ts";
import { toast } from "../../ui/dialogs.tsx";
import { Link } from "../../ui/link.tsx";
import { FileName, KindIcon } from "../../ui/parts.tsx";
import { deleteKeptFiles, keepAndUpload, storeKeptFiles, waitingChanges } from "../transfers/index.ts";
import { deleteDestination, type Destination, type Folder, loadDestination, storeDestination } from "./destinations.ts";
import { SaveForm } from "./save_form.tsx";

const MAX_LISTED = 20;

export function isAwaitingConfirmation({ isConfirmed, scan }: KeptFile): boolean {
  return !isConfirmed && !scan;
}

export function SaveFilesPage(): JSX.Element {
  const userId = account.value?.userId; // wait for this: another account's files must be set aside first
  const { files, stored = {} } = useLoaded(async () => userId ? await loadWaitingFiles() : undefined, userId).data ??
    {};
  const isMissed = address.value.query.has("missed");
  // Photos belong in the backup, which skips those that the drive already has.
  const isForBackup = !isMissed && !!files?.length && files.every(({ file, target }) => isPhoto(file) && !target);
  useEffect(() => void (isForBackup && navigate("/backup", { replace: true })), [isForBackup]);
  return (
    <div class="column">
      <section>
        <h1 class="title">{t("Save to your drive")}</h1>
        {isMissed && (
          <p class="note warn" role="alert">{t("The files you shared weren't received. Try sharing them again.")}</p>
        )}
        {files && !isForBackup &&
          (files.length ? <SharedFiles files={files} stored={stored} /> : <NoFiles isMissed={isMissed} />)}
      </section>
    </div>
  );
}

/** Return the waiting files that have the same folder as the first. The others wait their turn, and keep their folders. */
async function loadWaitingFiles(): Promise<{ files: KeptFile[]; stored: Destination }> {
  const waiting = (await listKeptFiles()).filter(isAwaitingConfirmation);
  const drafts = await Promise.all(waiting.map(async (file) => {
    const folder = file.target && { ...file.target, name: file.target.name ?? t("Folder") };
    return { file, stored: await loadDestination(file.key) ?? { folder } };
  }));
  // A file without a folder has just been shared, so it's the one that the user expects to see.
  const { stored } = drafts.find(({ stored }) => !stored.folder) ?? drafts[0] ?? { stored: {} };
  const files = drafts.filter((draft) => draft.stored.folder?.folderId === stored.folder?.folderId).map(({ file }) =>
    file
  );
  return { files, stored };
}

function NoFiles({ isMissed }: { isMissed: boolean }): JSX.Element {
  return (
    <>
      {!isMissed && <p>{t("No files are waiting to be saved.")}</p>}
      <div class="buttons">
        <Link class="button" href="/">{t("Open my files")}</Link>
      </div>
    </>
  );
}

function SharedFiles({ files, stored }: { files: KeptFile[]; stored: Destination }): JSX.Element {
  const [destination, setDestination] = useState(stored);
  const change = (next: Destination) => {
    setDestination(next);
    for (const { key } of files) storeDestination(key, next);
  };
  const save = async (name: string, folder: Folder) => {
    await keepAndUpload(name ? [{ ...files[0], path: name }] : files, folder);
    for (const { key } of files) deleteDestination(key);
    navigate(folder.path, { replace: true });
  };
  const discard = async () => {
    await deleteKeptFiles(files);
    const undo = () => storeKeptFiles(files).then(() => void waitingChanges.value++);
    toast(t(plural("{n} file discarded.", "{n} files discarded."), { n: files.length }), undo);
    navigate("/", { replace: true });
  };
  return (
    <>
      <ul class="items">
        {files.slice(0, MAX_LISTED).map(({ key, file, path }) => (
          <li key={key}>
            <KindIcon kind={fileKind(path, file.type)} />
            <div>
              <b class="label-row">
                <FileName name={path} />
              </b>
              <small>{size(file.size)}</small>
            </div>
          </li>
        ))}
        {files.length > MAX_LISTED && (
          <li>{t(plural("and {n} more", "and {n} more"), { n: files.length - MAX_LISTED })}</li>
        )}
      </ul>
      <SaveForm
        name={files.length === 1 ? files[0].path : undefined}
        destination={destination}
        onChange={change}
        save={save}
        discard={discard}
      />
    </>
  );
}
