/** Remember which version of each file this browser downloaded, so that "Upload new version" can spot later changes. */
import { DOWNLOADED_VERSIONS } from "../../../lib/offline.ts";
import type { Entry } from "../entries.ts";

const MAX_FILES = 1000;

function readVersions(): Map<string, number> {
  return new Map(JSON.parse(localStorage.getItem(DOWNLOADED_VERSIONS) ?? "[]"));
}

export function getDownloadedVersion(id: string): number | undefined {
  return readVersions().get(id);
}

export function recordDownloads(files: Pick<Entry, "id" | "version">[]): void {
  const versions = readVersions();
  for (const { id, version } of files) {
    versions.delete(id); // moves it to the end
    versions.set(id, version);
  }
  try {
    localStorage.setItem(DOWNLOADED_VERSIONS, JSON.stringify([...versions].slice(-MAX_FILES)));
  } catch {
    // Full browser storage mustn't stop the download.
  }
}
