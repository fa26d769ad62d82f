/** Let a person choose files on their device. */
import { canChooseFolder } from "../../../lib/folder_choice.ts";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { currentDestination } from "../../files/index.ts";
import { momentName } from "../names.ts";
import { addFiles } from "../queue.ts";
import type { Target, UploadItem } from "../upload.ts";

export type Kind = "files" | "photos" | "folder" | "camera";

/** This sees the files that a person has given, and calls `upload` unless it has a better use for them. */
type Screen = (items: UploadItem[], upload: () => void) => void;

let screen: Screen = (_items, upload) => upload();

/** Set the screen for all given files. It belongs to a feature that this one must not import. */
export function screenUploads(given: Screen): void {
  screen = given;
}

/** Upload files that were chosen, dropped or pasted. `emptyFolders`: paths of folders without files. */
export function give(items: UploadItem[], target: Target, emptyFolders: string[] = []): void {
  screen(items, () => addFiles(items, target, emptyFolders));
}

/** Let the person choose files, a folder or a photo for the current folder. */
export async function chooseFiles(kind: Kind): Promise<void> {
  const place = currentDestination();
  if (place.refusal) return toast(place.refusal);
  const files = await chosen(kind);
  if (files.length) give(files.map(itemOf), place);
}

/** Ask for one file again that has changed since. */
export async function chooseAgain(name: string): Promise<File | undefined> {
  const [file] = await chosen("files", false);
  if (file && file.name !== name) toast(t("“{name}” isn't the file you were uploading.", { name: file.name }));
  return file?.name === name ? file : undefined;
}

export function itemOf(file: File): UploadItem {
  const at = new Date(file.lastModified);
  return { file, path: file.webkitRelativePath || momentName(file.name, at) };
}

/** Open the device's own dialog. Returns nothing if the person cancels it. */
export function chosen(kind: Kind, isMultiple = true): Promise<File[]> {
  const input = document.createElement("input");
  input.type = "file";
  input.hidden = true;
  input.multiple = isMultiple && kind !== "camera";
  if (kind === "folder" && canChooseFolder()) input.webkitdirectory = true;
  // With `accept`, Android opens its picker of photos, which removes their positions.
  if (kind === "photos" && !/Android/.test(navigator.userAgent)) input.accept = "image/*,video/*";
  if (kind === "camera") {
    input.accept = "image/*";
    input.setAttribute("capture", "environment");
  }
  document.body.append(input); // Safari forgets inputs that are nowhere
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
