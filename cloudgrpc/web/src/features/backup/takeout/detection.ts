/**
 * Detects a Google Takeout folder from its paths alone. This module is part of the initial page load, so keep it small.
 */
import { isPhoto } from "../../../lib/kinds.ts";
import type { UploadItem } from "../../transfers/index.ts";

// The user may pick the whole export, its "Google Photos" folder (named in their language), or a single folder from a
// recent export.
const SIDECAR_PATH = /(Takeout\/|Google.(Ph|F)oto|\.supplemental-).*\.json$/;

export function isTakeout(items: UploadItem[]): boolean {
  return items.some(({ path }) => path.includes("/") && SIDECAR_PATH.test(path)) &&
    items.some(({ file }) => isPhoto(file));
}
