/** Addresses that both the page and its service worker must understand. */

/** The gateway takes this for the address of a file's bytes, but a folder may have such a name, too. */
export const DOWNLOAD = /^\/files\/[0-9a-f]{32}\/[^/]+$/;

/** Ends the address of a picture that the service worker may take from the browser's cache without asking. */
export const CACHED = "&cached";
