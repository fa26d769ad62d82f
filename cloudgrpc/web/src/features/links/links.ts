/** Public links: read, describe and copy them. */
import { call, pages } from "../../lib/api.ts";
import { copyText } from "../../lib/clipboard.ts";
import { errorText } from "../../lib/errors.ts";
import { t } from "../../lib/language.ts";
import type { LinkInfo } from "../../lib/rpc_types.ts";
import { toast } from "../../ui/dialogs.tsx";
import { refresh } from "../files/index.ts";

/** One file or folder, an album, or several files and folders. */
export interface Shareable {
  name: string;
  fileId?: string;
  isFolder?: boolean;
  albumId?: string;
  fileIds?: string[];
}

export interface Links {
  links: LinkInfo[];
  enabled: boolean;
  maxDays: number;
}

/** Return the links to a file or an album, or else all, and what the server allows. */
export async function linksOf({ fileId, albumId }: Partial<Shareable>): Promise<Links> {
  let found: Links = { links: [], enabled: false, maxDays: 0 };
  for await (const page of pages((pageToken) => call("SharingService/ListLinks", { fileId, albumId, pageToken }))) {
    found = { ...found, ...page, links: found.links.concat(page.links ?? []) };
  }
  return found;
}

export function isInvitation({ access = "" }: LinkInfo): boolean {
  return access.startsWith("join_");
}

/** Copy a link for downloading, and create it if there is none. `show`: for a browser that refuses to copy. */
export async function copyLinkTo(fileId: string, show: () => void): Promise<void> {
  const options = { hidePosition: true };
  const link = linksOf({ fileId }).then(async ({ links, enabled }) =>
    (enabled && links.find(isPlain)) || (await call("SharingService/CreateLink", { fileId, options })).link || {}
  );
  try {
    const [isCopied] = await Promise.all([copyLink(link), link]);
    isCopied ? toast(t("Link copied.")) : show();
    refresh();
  } catch (error) {
    toast(errorText(error));
  }
}

/** A link that was made for somebody or allows more is never handed to the next person unseen. */
function isPlain({ url, state, access, label, hasPassword, maxDownloads, hidePosition }: LinkInfo): boolean {
  if (!hidePosition) return false;
  return !!url && state === "active" && access === "read" && !label && !hasPassword && !maxDownloads;
}

/** Put a link's address on the clipboard, and return whether the browser allowed it. */
export async function copyLink(link: LinkInfo | Promise<LinkInfo>): Promise<boolean> {
  const text = async () => (await link).url || Promise.reject();
  try {
    if (!globalThis.ClipboardItem) return await copyText(await text());
    // Safari allows it only within the click, so it gets a promise.
    const blob = text().then((url) => new Blob([url], { type: "text/plain" }));
    blob.catch(() => {});
    await navigator.clipboard.write([new ClipboardItem({ "text/plain": blob })]);
    return true;
  } catch {
    return false;
  }
}
