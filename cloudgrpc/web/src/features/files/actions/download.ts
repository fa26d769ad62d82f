/** Pass downloads to the browser, which shows their progress and can resume them. */
import { call } from "../../../lib/api.ts";
import { inBatches } from "../../../lib/batches.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { readOfflineContent } from "../../../lib/offline_ranges.ts";
import { randomId } from "../../../lib/random.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { getFolderName, listing } from "../browse/listing.ts";
import { contentUrl, type Entry, withLiveVideos } from "../entries.ts";
import { offlineCopies } from "../offline_copies.tsx";
import { recordDownloads } from "./downloaded_versions.ts";
import { findSidecars } from "./sidecars.ts";

const SAVE_TIMEOUT_MS = 60_000;
const MAX_IDS_IN_URL = 100; // Proxies reject URLs longer than a few kilobytes.
const MAX_IDS_PER_ZIP = 10_000; // The server's limit.

/** Download a single file directly, or anything else as a zip file. */
export async function download(chosen: Entry[]): Promise<void> {
  let entries = withLiveVideos(chosen);
  const [first] = entries;
  if (entries.length === 1 && await downloadOfflineCopy(first)) return;
  const folderId = getWholeFolderId(chosen);
  try {
    // Check first, because the browser would report an expired session or a deleted file only as "Failed".
    const check = call("FileService/ResolvePath", { folderId: first.id });
    const [sidecars] = await Promise.all([folderId === undefined ? findSidecars(entries) : [], check]);
    entries = [...entries, ...sidecars];
  } catch (error) {
    return toast(errorText(error));
  }
  recordDownloads(entries.filter(({ isFolder }) => !isFolder));
  if (!isSecureContext) {
    toast(t("Your browser may block the download because this site doesn't use HTTPS. If it does, choose “Keep”."));
  }
  if (entries.length === 1 && !first.isFolder) {
    return downloadUrl(`${contentUrl({ ...first, offline: undefined })}&download=1`);
  }
  const ids = folderId === undefined ? entries.map(({ id }) => id) : [folderId];
  const listName = listing.value.months ? t("Photos") : getFolderName(listing.value).replaceAll("/", "-");
  const zips = planZips(ids, entries.length > 1 ? listName : "");
  if (zips.length > 1) {
    toast(t("Preparing {n} zip files… If your browser asks, allow multiple downloads.", { n: zips.length }));
  } else if (isSecureContext) toast(t("Preparing download…"));
  for (const fields of zips) {
    if (zips.length === 1 && fields.length <= MAX_IDS_IN_URL) downloadUrl(`/zip?${new URLSearchParams(fields)}`);
    else downloadWithPost("/zip", fields);
  }
}

/** Return the form fields for each zip file. With no `name`, the server chooses one. */
export function planZips(ids: string[], name: string): string[][][] {
  const batches = inBatches(ids, MAX_IDS_PER_ZIP);
  return batches.map((batch, at) => {
    const zipName = batches.length > 1 ? `${name} ${at + 1}-${batches.length}` : name;
    return [...batch.map((id) => ["id", id]), ...name ? [["name", zipName]] : []];
  });
}

/** Return the open folder's ID if all its items were chosen. Its zip then includes the files that the list hides. */
function getWholeFolderId(chosen: Entry[]): string | undefined {
  const { id, entries, isComplete } = listing.value;
  const chosenIds = new Set(chosen.map(({ id }) => id));
  const isWhole = isComplete && chosen.length > 1 && chosenIds.size === entries.length &&
    entries.every(({ id }) => chosenIds.has(id));
  return isWhole ? id : undefined;
}

/** Save a file from its copy on this device, and return whether there was one. */
async function downloadOfflineCopy({ id, name, version }: Entry): Promise<boolean> {
  const copy = offlineCopies.value.files.get(id);
  const response = copy?.version === version && await readOfflineContent(contentUrl(copy));
  if (!response) return false;
  const url = URL.createObjectURL(await response.blob());
  recordDownloads([{ id, version }]);
  downloadUrl(url, name);
  setTimeout(() => URL.revokeObjectURL(url), SAVE_TIMEOUT_MS);
  return true;
}

export function downloadUrl(href: string, name = ""): void {
  Object.assign(document.createElement("a"), { href, download: name }).click();
}

/** Submit a form into a hidden frame, so that the response doesn't unload the app and interrupt its uploads. */
function downloadWithPost(action: string, fields: string[][]): void {
  const frame = Object.assign(document.createElement("iframe"), { name: `download ${randomId()}`, hidden: true });
  const form = Object.assign(document.createElement("form"), { action, method: "post", target: frame.name });
  for (const [name, value] of fields) {
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  }
  document.body.append(frame, form);
  frame.onload = () =>
    frame.contentDocument ||
    toast(t("The download didn't start. Select fewer files, or download their folder instead."));
  form.submit();
  form.remove();
}
