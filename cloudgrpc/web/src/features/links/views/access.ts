/** Load who has access to an item, for the sharing dialogs. */
import { call, paginate, type Responses } from "../../../lib/api.ts";
import { sortByName } from "../../../lib/collation.ts";
import { t } from "../../../lib/language.ts";
import { type Loaded, useFresh } from "../../../lib/loading.ts";
import type { LinkInfo, LinkOptions, ShareEntry } from "../../../lib/rpc_types.ts";
import { serverNow } from "../../../lib/session.ts";
import { confirmAction } from "../../../ui/dialogs.tsx";
import { fetchAudience, isInvitation, type Shareable } from "../links.ts";

export type Access = Responses["SharingService/GetAudience"] & {
  /** The item's own shares, which can be changed here. */
  shares: ShareEntry[];
};

export function useAccess(file: Partial<Shareable>): Loaded<Access> {
  return useFresh(async () => {
    const [report, shares] = await Promise.all([fetchAudience(file), file.fileId ? fetchShares(file.fileId) : []]);
    return { ...report, shares };
  });
}

/** Return a file's shares, or all shares if `fileId` is "". */
export async function fetchShares(fileId: string): Promise<ShareEntry[]> {
  const rows: ShareEntry[] = [];
  for await (const page of paginate((pageToken) => call("SharingService/ListShares", { fileId, pageToken }))) {
    rows.push(...page.shares ?? []);
  }
  return sortByName(rows, ({ sharedWithEmail }) => sharedWithEmail);
}

/** Return whether to go ahead with a link or invitation. Ask first if it would reveal a file request's uploads. */
export async function confirmRevealingUploads(
  access: Loaded<Access>,
  way: "link" | "people",
  button = t(way === "link" ? "Create link anyway" : "Invite anyway"),
): Promise<boolean> {
  if (!access.data!.hasFileRequest) return true;
  const isLink = way === "link";
  return await confirmAction({
    title: t("Let others see the files you've received?"),
    text: t(
      isLink
        ? "Anyone with this link can download the files that people sent to your file request. To collect more files, send the file request instead."
        : "Everyone you invite can open all the files that people send to your file request. To collect files privately, send them the file request instead.",
    ),
    button,
  });
}

/** Return whether to save a link's options. Ask first if they'd let it reveal a file request's uploads. */
export async function confirmLinkChange(
  access: Loaded<Access>,
  link: LinkInfo,
  options: LinkOptions,
): Promise<boolean> {
  const canRead = ({ access, until }: Pick<LinkOptions, "access" | "until">) =>
    access !== "drop" && !(until && Date.parse(until) <= serverNow());
  if (canRead(link) || !canRead({ ...link, ...options })) return true;
  return await confirmRevealingUploads(access, isInvitation(link) ? "people" : "link", t("Change link anyway"));
}
