/** A hook for loading a file's thumbnail. The loader is a separate bundle to keep the first page load small. */
import { useEffect, useState } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { loadBundle } from "../../../lib/bundles.ts";

type Loader = typeof import("./loader.ts");

let loading: Promise<Loader> | undefined;
let loader: Loader | undefined;

/** Return the thumbnail URL for a file version, "" if loading failed, or undefined while it's loading. */
export function useThumbnail(id: string, version: number, isWanted: boolean): string | undefined {
  const name = `${id}.${version}`;
  const [urls, setUrls] = useState<Record<string, string>>({});
  // Retry thumbnails that failed to load while offline.
  useEffect(() => {
    if (isWanted && !urls[name]) load(name).then((url) => setUrls((last) => ({ ...last, [name]: url })));
  }, [name, isWanted, isOnline.value]);
  return urls[name] || (loader?.inMemory(name) ?? urls[name]);
}

async function load(name: string): Promise<string> {
  try {
    loading ??= loadBundle<Loader>("thumbnails.js");
    loader = await loading;
  } catch {
    loading = undefined;
    return "";
  }
  return loader.load(name, isOnline.peek());
}
