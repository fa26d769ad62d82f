/** Let the user choose files on their device. */
import { canChooseFolder } from "../../../lib/folder_choice.ts";
import { isPhoto } from "../../../lib/kinds.ts";
import { t } from "../../../lib/language.ts";
import { randomId } from "../../../lib/random.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { currentDestination, HAS_MOUSE } from "../../files/index.ts";
import { timestampedName } from "../names.ts";
import { addFiles } from "../queue.ts";
import { keepAndUpload } from "../resuming/kept_uploads.ts";
import type { Target, UploadItem } from "../upload.ts";

export type PickerKind = "files" | "photos" | "images" | "folder" | "camera";

/** A hook that receives the files the user added, and calls `upload` unless it handles them itself. */
type UploadInterceptor = (items: UploadItem[], upload: () => void) => void;

let interceptor: UploadInterceptor = (_items, upload) => upload();

/**
 * Set the interceptor for all added files. app/main.tsx passes it in, because it comes from the backup feature, which
 * this feature must not import.
 */
export function setUploadInterceptor(given: UploadInterceptor): void {
  interceptor = given;
}

/** Upload files that were chosen, dropped or pasted. `emptyFolders` lists the paths of empty folders. */
export function submitFiles(items: UploadItem[], target: Target, emptyFolders: string[] = []): void {
  interceptor(items, () => addFiles(items, target, emptyFolders));
}

/** Let the user choose files or a folder, or take a photo, to upload to the current folder. */
export async function chooseFiles(kind: PickerKind): Promise<void> {
  const place = currentDestination();
  if (place.refusal) return toast(place.refusal);
  const openedAt = Date.now();
  const files = await openFilePicker(kind);
  // A phone's file picker offers the camera too, and doesn't save that photo anywhere else.
  const isNew = !HAS_MOUSE && kind === "files" && files.length === 1 && files[0].lastModified >= openedAt;
  if (!files.length) return;
  if (kind === "camera" || (isNew && isPhoto(files[0]))) {
    await keepAndUpload([{ ...toUploadItem(files[0]), key: randomId() }], place);
  } else submitFiles(files.map(toUploadItem), place);
}

/** Ask the user to choose a file again, because it has changed since it was added. */
export async function chooseFileAgain(name: string): Promise<File | undefined> {
  const [file] = await openFilePicker("files", false);
  if (file && file.name !== name) toast(t("“{name}” isn't the file you were uploading.", { name: file.name }));
  return file?.name === name ? file : undefined;
}

export function toUploadItem(file: File): UploadItem {
  const at = new Date(file.lastModified);
  return { file, path: file.webkitRelativePath || timestampedName(file.name, at) };
}

/** Open the device's file picker. Returns an empty list if the user cancels. */
export function openFilePicker(kind: PickerKind, isMultiple = true): Promise<File[]> {
  const input = document.createElement("input");
  input.type = "file";
  input.hidden = true;
  input.multiple = isMultiple && kind !== "camera";
  if (kind === "folder" && canChooseFolder()) input.webkitdirectory = true;
  // If `accept` is set, Android opens its photo picker, which strips the location from photos.
  if (kind === "photos" && !/Android/.test(navigator.userAgent)) input.accept = "image/*,video/*";
  if (kind === "images" || kind === "camera") input.accept = "image/*";
  if (kind === "camera") input.setAttribute("capture", "environment");
  document.body.append(input); // Safari loses inputs that aren't in the document
  return new Promise((resolve) => {
    const done = () => {
      input.remove();
      resolve([...input.files ?? []]);
    };
    input.onchange = done;
    input.addEventListener("cancel", done);
    input.click();
  });
}
