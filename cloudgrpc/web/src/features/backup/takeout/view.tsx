/** The "Import from Google Photos" page: choose an export, review what will be imported, and see the result. */
import type { JSX } from "preact";
import { errorText } from "../../../lib/errors.ts";
import { canChooseFolder } from "../../../lib/folder_choice.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import { LoadError } from "../../../ui/loading_states.tsx";
import { Link } from "../../../ui/link.tsx";
import { Estimate } from "../estimate.tsx";
import { openFilePicker } from "../../transfers/index.ts";
import { toItems } from "../folder.ts";
import type { Item } from "../staged_files.ts";
import { SkippedFiles } from "../skipped_files.tsx";
import { FolderAudience } from "../folder_audience.tsx";
import { Button, Note, Progress } from "../parts.tsx";
import { FOLDER } from "../active_backup.ts";
import { filterByState, type Photo } from "../missing_files.ts";
import {
  cancelImport,
  currentImport,
  type Import,
  includeOriginals,
  type Plan,
  planImport,
  startImport,
  uploadUnchanged,
} from "./importing.ts";
import { LOCKED_FOLDER } from "./locked_folder.ts";

export function TakeoutImport(): JSX.Element {
  return (
    <section>
      <h1 class="title">{t("Import from Google Photos")}</h1>
      <ImportStep current={currentImport.value} />
    </section>
  );
}

function ImportStep({ current }: { current: Import | undefined }): JSX.Element {
  switch (current?.step) {
    case undefined:
      return <Start />;
    case "comparing":
      return (
        <>
          <p>{t("Comparing with your drive…")}</p>
          <Progress name={t("Comparing with your drive…")} share={current.doneShare} />
          <ImportButtons />
        </>
      );
    case "failed":
      return (
        <>
          <LoadError error={current.error} retry={current.retry} />
          <ImportButtons />
        </>
      );
    case "ready":
      return <ReviewStep plan={current.plan} />;
    case "sending":
      return (
        <>
          <Progress name={t("Import")} share={current.endedCount / (current.plan.uploads.length || 1)} />
          <p>{t("Keep this page open. Your albums will be created once all uploads have finished.")}</p>
          <p class="hint">
            {t("If the import is interrupted, choose the same folder again. Nothing will be uploaded twice.")}
          </p>
        </>
      );
    case "done":
      return <Done {...current} />;
  }
}

function Start(): JSX.Element {
  return (
    <>
      <p>{t("Export your photos at takeout.google.com, then extract all the archives into one folder.")}</p>
      <p>
        {t(
          "Your photos will be uploaded to the “{folder}” folder without duplicates, and your albums will be recreated.",
          {
            folder: FOLDER,
          },
        )}
      </p>
      <FolderAudience name={FOLDER} />
      <FolderAudience name={LOCKED_FOLDER} />
      {canChooseFolder()
        ? (
          <div class="buttons">
            <Button icon="folder" isMain onClick={chooseTakeout}>{t("Choose Takeout folder")}</Button>
          </div>
        )
        : <Note icon="info">{t("This browser doesn't support choosing folders. Use a computer instead.")}</Note>}
    </>
  );
}

async function chooseTakeout(): Promise<void> {
  const items = toItems(await openFilePicker("folder"));
  if (items.length) await planImport(items);
}

function ReviewStep({ plan }: { plan: Plan }): JSX.Element {
  const { contents, photos, others, uploads } = plan;
  const repeatCount = filterByState(photos, "twin").length;
  const otherPaths = filterByState(others, "absent").map(({ item }) => item.path);
  return (
    <>
      <Estimate
        files={uploads.map(({ file }) => file)}
        photoCount={filterByState(photos, "absent").length}
        presentCount={countDistinct(filterByState(photos, "safe", "smaller"))}
        isSmaller={false}
      />
      <div class="outcome">
        {contents.albums.length > 0 && (
          <Note icon="album">{t(plural("{n} album", "{n} albums"), { n: contents.albums.length })}</Note>
        )}
        {repeatCount > 0 && (
          <Note icon="copy">
            {t(plural("{n} duplicate will be skipped.", "{n} duplicates will be skipped."), { n: repeatCount })}
          </Note>
        )}
        {otherPaths.length > 0 && (
          <Note icon="k-other" paths={otherPaths}>
            {t(plural("{n} other file will also be uploaded.", "{n} other files will also be uploaded."), {
              n: otherPaths.length,
            })}
          </Note>
        )}
        <ImportNotes plan={plan} sendOriginals={() => includeOriginals(plan)} />
      </div>
      <ImportButtons plan={plan} />
    </>
  );
}

function ImportButtons({ plan }: { plan?: Plan }): JSX.Element {
  const upload = uploadUnchanged.value;
  const uploadInstead = () => {
    cancelImport();
    navigate("/");
    upload?.();
  };
  return (
    <div class="buttons">
      {plan && <Button isMain onClick={() => startImport(plan)}>{t("Import")}</Button>}
      {upload && <Button onClick={uploadInstead}>{t("Upload folder as is")}</Button>}
      <Button onClick={cancelImport}>{t("Cancel")}</Button>
    </div>
  );
}

function Done({ plan, albumCount, failures, uncaptioned }: Extract<Import, { step: "done" }>): JSX.Element {
  const wanted = filterByState(plan.photos, "absent");
  const unsentPaths = wanted.filter(({ fileId }) => !fileId).map(({ item }) => item.path);
  return (
    <>
      <div class="outcome" role="status">
        <Note kind={unsentPaths.length || failures.length ? "" : "ok"} icon="check">
          {t(plural("{n} added", "{n} added"), { n: wanted.length - unsentPaths.length })},{" "}
          {t(plural("{n} album", "{n} albums"), { n: albumCount })}.
        </Note>
        {unsentPaths.length > 0 && (
          <Note kind="warn" icon="warning" paths={unsentPaths}>
            {t(plural("{n} item wasn't uploaded.", "{n} items weren't uploaded."), { n: unsentPaths.length })}
          </Note>
        )}
        {failures.map(({ title, error }, at) => (
          <Note key={at} kind="warn" icon="warning">
            {t("The album “{name}” is incomplete.", { name: title })} {error
              ? errorText(error)
              : t("New photos weren't added because the album is shared by link. You can add them yourself.")}
          </Note>
        ))}
        {uncaptioned.length > 0 && (
          <Note icon="people" paths={uncaptioned.map(({ item }) => item.path)}>
            {t("Captions and names weren't added to photos that you've already shared.")}
          </Note>
        )}
        <ImportNotes plan={plan} />
      </div>
      <div class="buttons">
        <Link class="button main" href="/photos">{t("Photos")}</Link>
        <Link class="button" href="/albums">{t("Albums")}</Link>
        <Button onClick={cancelImport}>{t("Import another folder")}</Button>
      </div>
    </>
  );
}

/** List the files that are skipped, or imported without all of their Google Photos metadata. */
function ImportNotes({ plan, sendOriginals }: { plan: Plan; sendOriginals?: () => void }): JSX.Element {
  const { contents, photos, others } = plan;
  const { trashed, unreadable } = contents;
  const locked = contents.photos.filter((item) => contents.locked.has(item));
  const archived = photos.filter(({ item, state }) => state !== "twin" && contents.facts.get(item)?.isArchived);
  const edited = photos.filter(({ item, state }) => state !== "twin" && contents.edits.has(item));
  return (
    <>
      {locked.length > 0 && (
        <Note kind="warn" icon="hidden" paths={getPaths(locked)}>
          {t(
            plural(
              "{n} locked photo is stored in “{folder}” and hidden from Photos. Unlike in Google Photos, this folder isn't locked.",
              "{n} locked photos are stored in “{folder}” and hidden from Photos. Unlike in Google Photos, this folder isn't locked.",
            ),
            { n: locked.length, folder: LOCKED_FOLDER },
          )}
        </Note>
      )}
      {archived.length > 0 && (
        <Note icon="hidden">
          {t(plural("{n} archived photo is hidden from Photos.", "{n} archived photos are hidden from Photos."), {
            n: countDistinct(archived),
          })}
        </Note>
      )}
      {edited.length > 0 && (
        <Note icon="hidden">
          {t(
            plural(
              "{n} photo has an edited version, so its original is hidden from Photos.",
              "{n} photos have edited versions, so their originals are hidden from Photos.",
            ),
            { n: countDistinct(edited) },
          )}
        </Note>
      )}
      {trashed.length > 0 && (
        <Note icon="trash" paths={getPaths(trashed)}>
          {t(
            plural(
              "{n} item from your Google Photos trash isn't included.",
              "{n} items from your Google Photos trash aren't included.",
            ),
            {
              n: trashed.length,
            },
          )}
        </Note>
      )}
      {unreadable.length > 0 && (
        <Note kind="warn" icon="warning" paths={getPaths(unreadable)}>
          {t(
            plural(
              "Couldn't read {n} of the files in your Google export, so some dates or albums may be missing.",
              "Couldn't read {n} of the files in your Google export, so some dates or albums may be missing.",
            ),
            { n: unreadable.length },
          )}
        </Note>
      )}
      <SkippedFiles photos={filterByState(photos, "smaller")} send={sendOriginals} />
      <SkippedFiles photos={[...photos, ...others].filter(({ state }) => state !== "absent" && state !== "smaller")} />
    </>
  );
}

/** Count distinct photos in the drive. The export may contain several copies of the same photo. */
function countDistinct(photos: Photo[]): number {
  return new Set(photos.map(({ fileId, item }) => fileId ?? item)).size;
}

function getPaths(items: Item[]): string[] {
  return items.map(({ path }) => path);
}
