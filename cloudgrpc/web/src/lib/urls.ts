/** URL patterns shared by the web app and its service worker. */

/** Paths that the gateway treats as file downloads. A folder's path can also match this pattern. */
export const DOWNLOAD_PATH = /^\/files\/[0-9a-f]{32}\/[^/]+$/;

/** The suffix for an image URL that the service worker may serve from the browser cache without revalidating. */
export const CACHED_SUFFIX = "&cached";

/** The path at which a cached page asks the service worker whether it's still current. */
export const PAGE_CHECK_PATH = "/check-page";
