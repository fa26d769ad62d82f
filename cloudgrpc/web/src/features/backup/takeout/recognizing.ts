/**
 * Detects a Google Takeout folder from its paths alone. This module is part of the initial page load, so keep it small.
 */
import { isPhoto } from "../../../lib/kinds.ts";
import type { UploadItem } from "../../transfers/index.ts";

// The user may pick the whole export, its "Google Photos" folder (named in their language), or a single folder from a
// recent export.
const SIDE_FILE = /(Takeout\/|Google.(Ph|F)oto|\.supplemental-).*\.json$/;

export function isTakeout(items: UploadItem[]): boolean {
  return items.some(({ path }) => path.includes("/") && SIDE_FILE.test(path)) &&
    items.some(({ file }) => isPhoto(file));
}
