/** Suggest a folder and an rclone command for a new access key. */

/** Return a path for a backup app's key. It isn't one of the `existing` folders, whose files the app could delete. */
export function suggestBackupFolder(name: string, existing: string[]): string {
  const taken = new Set(existing.map((path) => path.toLowerCase()));
  let path = `/${name}`;
  for (let number = 2; taken.has(path.toLowerCase()); number++) path = `/${name} ${number}`;
  return path;
}

/**
 * Return a name for rclone's remote. Each key gets its own, because `rclone config create` replaces an existing remote.
 */
export function toRemoteName(keyName: string): string {
  const words = keyName.normalize("NFKD").replace(/[\u0300-\u036f]/g, "").toLowerCase().match(/[a-z0-9]+/g) ?? [];
  const name = words.join("-");
  // On Windows, a single letter would mean a local disk.
  return name.length > 1 ? name : `cloudgrpc${name}`;
}

/** Return the command that connects rclone. It works in a Unix shell and on Windows. */
export function buildRcloneCommand(remote: string, origin: string, keyId: string, secret: string): string {
  const options = `provider=Other endpoint="${origin}" upload_cutoff=50M`;
  return `rclone config create ${remote} s3 ${options} access_key_id=${keyId} secret_access_key=${secret}`;
}
