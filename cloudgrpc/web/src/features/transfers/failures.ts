/** Upload errors and their messages. */
import { ApiError, isUnavailable } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";

/** The local file was changed, moved or deleted after it was added. */
export class FileChangedError extends Error {}

export function failureText(error: unknown): string {
  if (error instanceof FileChangedError) return t("The file changed while it was uploading.");
  if (!(error instanceof ApiError)) return t("Couldn't upload this file.");
  if (error.code === "not_found" && !isUnavailable(error)) {
    return t("The destination folder was deleted on another device.");
  }
  if (error.code === "version_moved") {
    if (error.facts.expected === 0) {
      return t("Another file with this name has just been added. Try again to choose what to do.");
    }
    return t(
      "The existing file wasn't replaced because someone changed it during your upload. Try again to choose what to do.",
    );
  }
  return errorText(error);
}

/** Check that a file can still be read. Browsers won't read a file that has changed since it was chosen. */
export async function isReadable(file: File): Promise<boolean> {
  try {
    await file.slice(0, 1).arrayBuffer();
    return true;
  } catch {
    return false;
  }
}
