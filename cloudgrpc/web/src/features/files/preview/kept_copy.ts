/** Decide whether the viewer opens a file's offline copy or the server's version. */
import { useEffect, useState } from "preact/hooks";
import { call, isOnline } from "../../../lib/api.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { Entry } from "../entries.ts";
import { isSameVersion } from "../offline_copies.tsx";
import { chooseVersion } from "./views.ts";

/** How long to wait for the server to say whether the copy is current. */
const CONFIRMATION_WAIT_MS = 3000;

interface Sources {
  entry: Entry | undefined;
  copy: Entry | undefined;
  /** The version in the URL, or 0. */
  requested: number;
  /** Whether `entry` came from the server, rather than from what's kept on this device. */
  isConfirmed: boolean;
}

/** Return the version to show, or undefined while that isn't known yet. */
export function useViewedVersion({ entry, copy, requested, isConfirmed }: Sources): Entry | undefined {
  const id = entry?.id;
  const [waitedForId, setWaitedForId] = useState<string>();
  const isUnconfirmed = !!copy && !isConfirmed;
  useEffect(() => {
    if (!isUnconfirmed) return;
    const timer = setTimeout(() => setWaitedForId(id), CONFIRMATION_WAIT_MS);
    return () => clearTimeout(timer);
  }, [id, isUnconfirmed]);
  // Pictures and players wait for ever on a silent network, but this request finds out within seconds. Once the server
  // has answered, a later drop doesn't replace what the user is reading with the old copy.
  const isOutdated = !!entry && !!copy && !isSameVersion(copy, entry);
  const check = useLoaded(
    async () => isOutdated && !!await call("FileService/ResolvePath", { folderId: id }),
    `${id} ${isOutdated}`,
  );
  const isWaiting = isUnconfirmed && isOnline.value && waitedForId !== id;
  if (!entry || isWaiting) return;
  const isReachable = isConfirmed && (!!check.data || (isOnline.value && !check.error));
  return chooseVersion(entry, copy, { requested, isReachable });
}
