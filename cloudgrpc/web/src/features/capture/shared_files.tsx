/**
 * The page that receives files from another app's share sheet. Any site can post files here, so nothing is uploaded
 * until the user confirms it.
 */
import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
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
import { type Folder, SaveForm } from "./save_form.tsx";

const MAX_LISTED = 20;

export function isAwaitingConfirmation({ isConfirmed, scan }: KeptFile): boolean {
  return !isConfirmed && !scan;
}

export function SaveFilesPage(): JSX.Element {
  const userId = account.value?.userId; // wait for this: another account's files must be set aside first
  const files =
    useLoaded(async () => userId ? (await listKeptFiles()).filter(isAwaitingConfirmation) : undefined, userId).data;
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
        {files && !isForBackup && (files.length ? <SharedFiles files={files} /> : <NoFiles isMissed={isMissed} />)}
      </section>
    </div>
  );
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

function SharedFiles({ files }: { files: KeptFile[] }): JSX.Element {
  const save = async (name: string, folder: Folder) => {
    await keepAndUpload(name ? [{ ...files[0], path: name }] : files, folder);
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
        button={t("Save")}
        save={save}
        discard={discard}
      />
    </>
  );
}
