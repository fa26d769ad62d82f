/** Addresses that look like views of the page, but are not. */

/** The gateway takes this for the address of a file's bytes, but a folder may have such a name, too. */
export const DOWNLOAD = /^\/files\/[0-9a-f]{32}\/[^/]+$/;
