/**
 * Imports a Google Takeout export: uploads each photo once with its sidecar file, then applies the metadata and creates
 * the albums.
 *
 * An import only saves the fact that it's unfinished. Like a backup, it compares file contents with the drive, so picking the same folder
 * again resumes an interrupted import.
 */
import { signal } from "@preact/signals";
import { UNFINISHED_IMPORT } from "../../../lib/offline.ts";
import { navigate } from "../../../lib/router.ts";
import { addFilesWithRules, type Upload, type UploadItem } from "../../transfers/index.ts";
import { forgetImport, wasImportInterrupted } from "../backup_status.ts";
import { createItem } from "../folder.ts";
import { importRules } from "../rules.ts";
import { FOLDER, toUpload } from "../active_backup.ts";
import { compareWithDrive, filterByState, findDuplicates, type Photo } from "../missing_files.ts";
import type { Item } from "../staged_files.ts";
import { type AlbumFailure, type AlbumFiles, importAlbums } from "./albums.ts";
import { type Contents, readContents } from "./contents.ts";
import { findStoredEdits } from "./edits.ts";
import { LOCKED_FOLDER, prepareLockedFolder } from "./locked_folder.ts";
import { applyMetadata } from "./imported_metadata.ts";

export interface Plan {
  contents: Contents;
  photos: Photo[];
  others: Photo[];
  uploads: (UploadItem & Partial<Upload>)[];
}

export type Import =
  | { step: "comparing"; doneShare: number; stop: AbortController }
  | { step: "failed"; error: unknown; retry(): void }
  | { step: "ready"; plan: Plan }
  | { step: "sending"; plan: Plan; endedCount: number }
  | { step: "done"; plan: Plan; albumCount: number; failures: AlbumFailure[]; uncaptioned: Photo[] };

export const currentImport = signal<Import | undefined>(undefined);

/**
 * A callback that uploads the folder as ordinary files. Only set if the user picked the folder for an ordinary upload.
 */
export const uploadUnchanged = signal<(() => void) | undefined>(undefined);

/** Show a preview of importing these files. If another import is still uploading, show that one instead. */
export async function planImport(given: UploadItem[], upload?: () => void): Promise<void> {
  navigate("/backup/takeout");
  if (currentImport.value?.step === "sending") return;
  cancelImport();
  uploadUnchanged.value = upload;
  const stop = new AbortController();
  const show = (state: Import) => stop.signal.aborted || (currentImport.value = state);
  const progress = (doneShare: number) => show({ step: "comparing", doneShare, stop });
  progress(0);
  try {
    show({ step: "ready", plan: await buildPlan(given, progress, stop.signal) });
  } catch (error) {
    show({ step: "failed", error, retry: () => planImport(given, upload) });
  }
}

export function cancelImport(): void {
  if (currentImport.value?.step === "comparing") currentImport.value.stop.abort();
  currentImport.value = undefined;
  uploadUnchanged.value = undefined;
}

/** Add to the plan the originals that the drive only has smaller copies of. Albums then use the originals. */
export async function includeOriginals(plan: Plan): Promise<void> {
  const { contents, photos, others } = plan;
  const stop = new AbortController();
  currentImport.value = { step: "comparing", doneShare: 1, stop };
  const originals = filterByState(photos, "smaller");
  for (const photo of originals) {
    photo.state = "absent";
    photo.fileId = undefined;
  }
  await findDuplicates(originals);
  if (stop.signal.aborted) return;
  currentImport.value = { step: "ready", plan: { ...plan, uploads: buildUploads([...photos, ...others], contents) } };
}

export async function startImport(plan: Plan): Promise<void> {
  currentImport.value = { step: "sending", plan, endedCount: 0 };
  wasImportInterrupted.value = false;
  localStorage.setItem(UNFINISHED_IMPORT, "1");
  try {
    await prepareLockedFolder(plan.photos, plan.contents);
    queueUploads(plan);
  } catch (error) {
    wasImportInterrupted.value = true;
    currentImport.value = { step: "failed", error, retry: () => startImport(plan) };
  }
}

/** Queue a plan's uploads. Albums are created once every upload has finished or been removed from the queue. */
function queueUploads(plan: Plan): void {
  const photosByPath = new Map(plan.photos.map((photo) => [pathInDrive(photo, plan.contents), photo]));
  const openPaths = new Set(plan.uploads.map(({ path }) => path));
  const advance = () => {
    currentImport.value = { step: "sending", plan, endedCount: plan.uploads.length - openPaths.size };
    if (!openPaths.size) finishImport(plan);
  };
  const handleUploadEnd = ({ path, stored }: Upload) => {
    if (!openPaths.delete(path)) return;
    const photo = photosByPath.get(path);
    if (photo) { for (const copy of [photo, ...photo.twins]) copy.fileId = stored?.fileId; }
    advance();
  };
  uploadUnchanged.value = undefined;
  if (plan.uploads.length) addFilesWithRules(plan.uploads, { ...importRules, end: handleUploadEnd });
  advance();
}

async function buildPlan(given: UploadItem[], progress: (share: number) => void, signal: AbortSignal): Promise<Plan> {
  const contents = await readContents(given.map(({ file, path }) => createItem(file, path)));
  const items = [...contents.photos, ...contents.others];
  const compared = await compareWithDrive(items, {
    progress: (done) => progress(done / items.length),
    signal,
    withFileIds: true,
  });
  const photos = compared.slice(0, contents.photos.length);
  const others = compared.slice(contents.photos.length);
  await findDuplicates(photos, signal);
  return { contents, photos, others, uploads: buildUploads([...photos, ...others], contents) };
}

/** Return the uploads for the absent files and their sidecar files. */
function buildUploads(files: Photo[], contents: Contents): Plan["uploads"] {
  // Keyed by path, so a sidecar file shared by several photos is only uploaded once.
  const uploads = new Map<string, Plan["uploads"][number]>();
  for (const photo of filterByState(files, "absent")) {
    // Upload the sidecar file first: once a photo is in the drive, a resumed import won't upload anything else for it.
    const side = getSidecarUpload(photo, contents);
    if (side) uploads.set(side.path, side);
    const path = pathInDrive(photo, contents);
    uploads.set(path, { ...toUpload(photo), path });
  }
  return [...uploads.values()];
}

/** Return the sidecar file that the gateway will use to date a photo, or a duplicate's if it has none. */
function getSidecarUpload(photo: Photo, contents: Contents): UploadItem | undefined {
  const { item, twins } = photo;
  const own = contents.sideFiles.get(item);
  if (own) return { file: own.file, path: `${getTargetFolder(photo, contents)}/${own.path}` };
  const lent = twins.map((twin) => contents.sideFiles.get(twin.item)).find(Boolean);
  return lent && { file: lent.file, path: `${pathInDrive(photo, contents)}.json` };
}

function pathInDrive(photo: Photo, contents: Contents): string {
  return `${getTargetFolder(photo, contents)}/${photo.item.path}`;
}

/** Return a photo's destination folder. A photo counts as locked if any of its duplicates is locked. */
function getTargetFolder(photo: Photo, { locked }: Contents): string {
  return [photo, ...photo.twins].some(({ item }) => locked.has(item)) ? LOCKED_FOLDER : FOLDER;
}

async function finishImport(plan: Plan): Promise<void> {
  currentImport.value = { step: "sending", plan, endedCount: plan.uploads.length };
  let uncaptioned: Photo[];
  try {
    uncaptioned = await applyMetadata(plan.photos, plan.contents);
  } catch (error) {
    wasImportInterrupted.value = true;
    currentImport.value = { step: "failed", error, retry: () => finishImport(plan) };
    return;
  }
  const albums = collectAlbums(plan);
  const failures = await importAlbums(albums);
  const hasGaps = filterByState(plan.photos, "absent").some(({ fileId }) => !fileId) ||
    failures.some(({ error }) => error);
  if (hasGaps) wasImportInterrupted.value = true;
  else forgetImport();
  currentImport.value = { step: "done", plan, albumCount: albums.length - failures.length, failures, uncaptioned };
}

/** Return the albums with their uploaded files. Edits replace originals, and locked photos are left out. */
function collectAlbums({ photos, contents }: Plan): AlbumFiles[] {
  const lockedIds = new Set(photos.filter(({ item }) => contents.locked.has(item)).map(({ fileId }) => fileId));
  const edits = findStoredEdits(photos, contents);
  const fileIds = new Map<Item, string>();
  for (const { item, fileId = "" } of photos) {
    const shownId = edits.get(fileId) ?? fileId;
    if (shownId && !lockedIds.has(fileId) && !lockedIds.has(shownId)) fileIds.set(item, shownId);
  }
  return contents.albums
    .map(({ title, photos }) => ({ title, fileIds: [...new Set(photos.flatMap((item) => fileIds.get(item) ?? []))] }))
    .filter((album) => album.fileIds.length);
}
