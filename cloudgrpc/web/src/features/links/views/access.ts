/** Load the user's outgoing shares. */
import { call, paginate } from "../../../lib/api.ts";
import { sortByName } from "../../../lib/collation.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";

/** Return a file's shares, or all shares if `fileId` is "". */
export async function fetchShares(fileId: string): Promise<ShareEntry[]> {
  const rows: ShareEntry[] = [];
  for await (const page of paginate((pageToken) => call("SharingService/ListShares", { fileId, pageToken }))) {
    rows.push(...page.shares ?? []);
  }
  return sortByName(rows, ({ sharedWithEmail }) => sharedWithEmail);
}

/** Change a share's role, and resume it if it's suspended. Fails if the share has ended since it was loaded. */
export async function changeShare(share: ShareEntry, permission = share.permission): Promise<void> {
  const { fileId, sharedWithEmail: shareWithEmail, until, shareToken } = share;
  await call("FileService/ShareFile", { fileId, shareWithEmail, permission, until, shareToken });
}
