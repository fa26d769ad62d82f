/** A hook for loading a file's thumbnail. */
import { useEffect, useState } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { inMemory, load } from "./loader.ts";
import { pictureUrl } from "../entries.ts";
import { offlineCopies } from "../offline_copies.tsx";

/** Return the thumbnail URL for a file version, "" if loading failed, or undefined while it's loading. */
export function useThumbnail(id: string, version: number, isWanted: boolean): string | undefined {
  const name = `${id}.${version}`;
  const [urls, setUrls] = useState<Record<string, string>>({});
  const copy = offlineCopies.value.files.get(id);
  const offlineUrl = copy?.version === version && copy.media?.hasPreview && pictureUrl(copy, "thumbnail");
  // Retry thumbnails that failed to load while offline.
  useEffect(() => {
    if (isWanted && !offlineUrl && !urls[name]) {
      load(name, isOnline.peek()).then((url) => setUrls((last) => ({ ...last, [name]: url })));
    }
  }, [name, isWanted, offlineUrl, isOnline.value]);
  if (isWanted && offlineUrl) return offlineUrl;
  return urls[name] || (inMemory(name) ?? urls[name]);
}
