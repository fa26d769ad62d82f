/** Load rarely needed bundles on demand. They're listed in scripts/page.py. */
import { isOnline, watchForSilence } from "./connection.ts";
import { LONG_SILENCE_MS } from "./deadlines.ts";

// Long enough for a slow phone to load a cached file while offline.
const OFFLINE_CHECK_MS = 5000;

export class DownloadError extends Error {}

const failures: Record<string, number> = {};

/** Return a URL that the page lists in a meta tag. It includes a digest, so the browser caches it permanently. */
export function getAssetUrl(name: string): string {
  return document.querySelector<HTMLMetaElement>(`meta[name=${name}]`)!.content;
}

/** Import a bundle. `Module` is the type of its source module. */
export function loadBundle<Module>(name: string): Promise<Module> {
  return downloadAsset(`/static/${name}`, (url) => import(url));
}

/** Run `load` for a script or stylesheet. Browsers don't report its progress, so give up once the connection is down. */
export function downloadAsset<T>(path: string, load: (url: string) => Promise<T>): Promise<T> {
  const url = new URL(path, location.href);
  // Chrome caches a failed import, so each retry needs a different URL. Offline, only the original one can be cached.
  if (failures[path] && isOnline.peek()) url.searchParams.set("try", String(failures[path]));
  const deadline = performance.now() + LONG_SILENCE_MS;
  let timer = 0;
  return new Promise<T>((resolve, reject) => {
    timer = self.setInterval(() => (!isOnline.peek() || performance.now() > deadline) && reject(), OFFLINE_CHECK_MS);
    watchForSilence(load(url.href)).then(resolve, reject);
  }).catch((cause) => {
    failures[path] = (failures[path] ?? 0) + 1;
    // Any other error comes from running the script, and downloading it again wouldn't help.
    throw cause instanceof Error && !(cause instanceof TypeError) ? cause : new DownloadError(path);
  }).finally(() => clearInterval(timer));
}
