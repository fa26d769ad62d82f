/** Follow a bookmark of a file whose folder has a new owner, which gives the file a new ID. */
import { useEffect } from "preact/hooks";
import { call, isError } from "../../lib/api.ts";
import { address, navigate } from "../../lib/router.ts";

/** If `error` says that a file is missing, and it was transferred, go to the URL that `getUrl` makes of its new ID. */
export function useTransferredFile(id: string, error: unknown, getUrl: (newId: string) => string): void {
  const isMissing = isError(error, "not_found");
  useEffect(() => {
    if (!isMissing) return;
    const before = address.peek();
    call("SharingService/FindTransferredFolder", { folderId: id, path: "/" }).then(({ fileId }) => {
      if (fileId && address.peek() === before) navigate(getUrl(fileId), { replace: true });
    }, () => {}); // the page already shows the first error
  }, [id, isMissing]);
}
