/** Load and change the links of the item in the Share dialog. */
import { useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { type Loaded, useFresh } from "../../../lib/loading.ts";
import type { LinkInfo, LinkOptions } from "../../../lib/rpc_types.ts";
import { changeMembers, MAX_IDS_PER_REQUEST } from "../album_items.ts";
import { fetchLinks, isInvitation, type Links, previewSharing, type Shareable, type SharingPreview } from "../links.ts";

/** A way to share: by public link, with people (including by invitation link), or with a file request. */
export type SharingMethod = "link" | "people" | "request";

export interface ItemLinks {
  loaded: Loaded<unknown>;
  /** Oldest first. */
  byWay: Record<SharingMethod, LinkInfo[]>;
  isEnabled: boolean;
  maxDays: number;
  preview: SharingPreview;
  create: (options: LinkOptions) => Promise<LinkInfo>;
  update: (link: LinkInfo) => void;
  remove: (link: LinkInfo) => void;
}

type KnownLinks = Links & { preview: SharingPreview };

/** `onChange` is called after a link has been created, changed or disabled. */
export function useItemLinks(file: Shareable, onChange: () => unknown): ItemLinks {
  // The current links, for handlers that finish after a later render. On a slow connection, two links may be created at
  // the same time, and the second to finish mustn't drop the first from the list.
  const latest = useRef<KnownLinks | undefined>(undefined);
  const loaded = useFresh(async () => {
    const before = latest.current;
    // A selection's links can't be fetched again.
    if (before && file.fileIds) return before;
    const [links, preview] = await Promise.all([fetchExistingLinks(file), previewSharing(file)]);
    return { ...links, preview };
  });
  latest.current = loaded.data;
  const change = (edit: (links: LinkInfo[]) => LinkInfo[]) => {
    latest.current = { ...latest.current!, links: edit(latest.current!.links) };
    loaded.set(latest.current);
    onChange();
  };
  const create = async (options: LinkOptions) => {
    const { fileId, fileIds = [] } = file;
    const albumId = file.albumId ?? latest.current!.links[0]?.albumId;
    const subject = albumId ? { albumId } : { fileId, fileIds: fileIds.slice(0, MAX_IDS_PER_REQUEST) };
    const { link = {} } = await call("SharingService/CreateLink", { ...subject, options });
    // Don't show the link until this succeeds, so that no one sends a link with files missing.
    if (!albumId) await changeMembers(link.albumId ?? "", "addedIds", fileIds.slice(MAX_IDS_PER_REQUEST));
    change((links) => [link, ...links.filter(({ linkId }) => linkId !== link.linkId)]);
    return link;
  };
  const { links = [], enabled = false, maxDays = 0, preview = {} } = loaded.data ?? {};
  const linksFor = (way: SharingMethod) => links.filter((link) => getSharingMethod(link, file) === way).reverse();
  return {
    loaded: loaded as Loaded<unknown>,
    byWay: { link: linksFor("link"), people: linksFor("people"), request: linksFor("request") },
    isEnabled: enabled,
    maxDays,
    preview,
    create,
    update: (link) => change((links) => links.map((one) => one.linkId === link.linkId ? link : one)),
    remove: (link) => change((links) => links.filter(({ linkId }) => linkId !== link.linkId)),
  };
}

/** An album has no tab for file requests, so its upload-only links are listed with the others. */
function getSharingMethod(link: LinkInfo, { isFolder }: Shareable): SharingMethod {
  if (isInvitation(link)) return "people";
  return isFolder && link.access === "drop" ? "request" : "link";
}

/** A selection has no links yet, but only ListLinks returns the server's link settings. */
async function fetchExistingLinks(file: Shareable): Promise<Links> {
  if (!file.fileIds) return fetchLinks(file);
  const { enabled = false, maxDays = 0 } = await call("SharingService/ListLinks", { pageSize: 1 });
  return { links: [], enabled, maxDays };
}
