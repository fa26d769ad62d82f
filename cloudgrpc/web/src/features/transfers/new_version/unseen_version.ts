/** Decide whether an upload could replace someone else's changes that the user hasn't seen. */

/**
 * Return the latest version that someone else saved after the downloaded one. `versions` is newest first. Without a
 * record of a download, the user's copy could be of any age, so the latest version counts as unseen.
 */
export function findUnseenVersion<T extends { version?: number; madeByEmail?: string }>(
  versions: T[],
  downloadedVersion: number | undefined,
  ownEmail: string | undefined,
): T | undefined {
  const unseen = downloadedVersion === undefined
    ? versions.slice(0, 1)
    : versions.filter(({ version = 0 }) => version > downloadedVersion);
  return unseen.find(({ madeByEmail }) => madeByEmail !== ownEmail);
}
