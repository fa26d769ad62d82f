/** The current scan's pages. They're stored locally, because phones often close a tab while the camera is open. */
import { signal } from "@preact/signals";
import type { KeptFile } from "../../lib/database.ts";
import { listKeptFiles } from "../../lib/unsaved_work.ts";
import { t } from "../../lib/language.ts";
import { randomId } from "../../lib/random.ts";
import { toast } from "../../ui/dialogs.tsx";
import { deleteKeptFiles, storeKeptFiles, waitingChanges } from "../transfers/index.ts";

export type ScannedPage = KeptFile & Required<Pick<KeptFile, "scan">>;

// About 170 dpi if an A4 page fills the photo.
const MAX_SIDE = 2000;
// The first quality that fits into MAX_PAGE_BYTES is used. Below the last one, small print becomes hard to read.
const JPEG_QUALITIES = [0.7, 0.55, 0.4];
const MAX_PAGE_BYTES = 300_000;

export const pages = signal<ScannedPage[]>([]);
/** Whether a change couldn't be stored, so that closing the tab would lose it. */
export const hasUnkeptChanges = signal(false);

export function isScannedPage(kept: KeptFile): kept is ScannedPage {
  return !!kept.scan;
}

/** Load the pages of an unfinished scan. */
export async function loadPages(): Promise<void> {
  if (hasUnkeptChanges.value) return;
  const kept = (await listKeptFiles()).filter(isScannedPage);
  pages.value = kept.sort((one, other) => one.scan.position - other.scan.position);
}

/** Add photos as pages, one at a time because a decoded photo takes 50 MB or more. */
export async function addPages(photos: File[]): Promise<void> {
  for (const photo of photos) {
    const scaled = await scaleDown(photo).catch(() => void toast(t("Couldn't read “{name}”.", { name: photo.name })));
    if (!scaled) continue;
    const { file, width, height } = scaled;
    const position = (pages.value.at(-1)?.scan.position ?? 0) + 1;
    const scan = { position, width, height, turns: 0 };
    await putPages([{ key: randomId(), file, path: file.name, isConfirmed: false, scan }]);
  }
}

export function rotatePage(page: ScannedPage): Promise<void> {
  return putPages([{ ...page, scan: { ...page.scan, turns: (page.scan.turns + 1) % 4 } }]);
}

export function swapPages(one: ScannedPage, other: ScannedPage): Promise<void> {
  return putPages([withPosition(one, other.scan.position), withPosition(other, one.scan.position)]);
}

export async function removePages(removed: ScannedPage[]): Promise<void> {
  pages.value = pages.value.filter((page) => !removed.some(({ key }) => key === page.key));
  if (!pages.value.length) hasUnkeptChanges.value = false;
  await deleteKeptFiles(removed);
}

/** Add or replace pages. */
export async function putPages(changed: ScannedPage[]): Promise<void> {
  const others = pages.value.filter((page) => !changed.some(({ key }) => key === page.key));
  pages.value = [...others, ...changed].sort((one, other) => one.scan.position - other.scan.position);
  if (!await storeKeptFiles(changed)) hasUnkeptChanges.value = true;
  waitingChanges.value++;
}

function withPosition(page: ScannedPage, position: number): ScannedPage {
  return { ...page, scan: { ...page.scan, position } };
}

/** Return an upright, downscaled JPEG. Redrawing the photo also strips its metadata, including the location. */
async function scaleDown(photo: File): Promise<{ file: File; width: number; height: number }> {
  const image = await loadImage(photo);
  const scale = Math.min(1, MAX_SIDE / Math.max(image.naturalWidth, image.naturalHeight));
  const [width, height] = [image.naturalWidth, image.naturalHeight].map((side) => Math.ceil(side * scale));
  const canvas = Object.assign(document.createElement("canvas"), { width, height });
  const context = canvas.getContext("2d")!;
  context.fillStyle = "#fff"; // transparent areas would turn black
  context.fillRect(0, 0, width, height);
  context.imageSmoothingQuality = "high";
  context.drawImage(image, 0, 0, width, height);
  let jpeg: Blob | null = null;
  for (const quality of JPEG_QUALITIES) {
    jpeg = await new Promise<Blob | null>((resolve) => canvas.toBlob(resolve, "image/jpeg", quality));
    if (jpeg && jpeg.size <= MAX_PAGE_BYTES) break;
  }
  canvas.width = 0; // Safari limits the total memory of all canvases, and frees them late
  if (!jpeg) throw new Error("the page couldn't be encoded");
  return { file: new File([jpeg], "page.jpg", { type: jpeg.type }), width, height };
}

function loadImage(photo: File): Promise<HTMLImageElement> {
  const image = new Image();
  return new Promise<HTMLImageElement>((resolve, reject) => {
    image.onload = () => resolve(image);
    image.onerror = reject;
    image.src = URL.createObjectURL(photo);
  }).finally(() => URL.revokeObjectURL(image.src));
}
