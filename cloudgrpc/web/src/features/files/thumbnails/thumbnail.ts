/** A hook for loading a file's thumbnail. */
import { useEffect, useState } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { inMemory, load } from "./loader.ts";

/** Return the thumbnail URL for a file version, "" if loading failed, or undefined while it's loading. */
export function useThumbnail(id: string, version: number, isWanted: boolean): string | undefined {
  const name = `${id}.${version}`;
  const [urls, setUrls] = useState<Record<string, string>>({});
  // Retry thumbnails that failed to load while offline.
  useEffect(() => {
    if (isWanted && !urls[name]) {
      load(name, isOnline.peek()).then((url) => setUrls((last) => ({ ...last, [name]: url })));
    }
  }, [name, isWanted, isOnline.value]);
  return urls[name] || (inMemory(name) ?? urls[name]);
}
