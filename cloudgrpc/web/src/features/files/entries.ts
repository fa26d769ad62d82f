/** Files and folders as the page knows them, and their addresses. */
import { type Kind, kindOf } from "../../lib/kinds.ts";
import { pathTo } from "../../lib/router.ts";
import type { FileEntry, FolderEntry } from "../../lib/rpc_types.ts";

export type Permission = "own" | "write" | "read";

/** The folder that contains an entry. */
export interface Parent {
  /** "/files", or "/shared/ID" for a folder of somebody else. */
  base: string;
  /** The names on the way down from `base`. */
  names: string[];
  /** The name of the shared folder at `base`; "" in one's own drive. */
  top: string;
  permission: Permission;
}

export interface Entry {
  id: string;
  name: string;
  isFolder: boolean;
  size: number;
  kind: Kind;
  mime: string;
  /** The time of change that came with the file, or else the time of upload. */
  modifiedAt: Date;
  /** "" unless it is a symbolic link. */
  linkTarget: string;
  version: number;
  isShared: boolean;
  /** "" for a shared file or folder itself. */
  parentId: string;
  parent: Parent;
}

export const OWN: Parent = { base: "/files", names: [], top: "", permission: "own" };

export function entryOf(found: FileEntry & FolderEntry, parent: Parent): Entry {
  const isFolder = !found.fileId;
  const name = found.filename ?? found.folderName ?? "";
  const { modifiedNs, linkTarget = "" } = found.attributes ?? {};
  return {
    id: found.fileId ?? found.folderId ?? "",
    name,
    isFolder,
    size: Number(found.fileSize ?? found.totalBytes ?? 0),
    kind: isFolder ? "folder" : kindOf(name, found.mimeType),
    mime: found.mimeType ?? "",
    modifiedAt: new Date(modifiedNs ? Number(BigInt(modifiedNs) / 1_000_000n) : found.modifiedAt ?? 0),
    linkTarget,
    version: found.version ?? 0,
    isShared: found.isShared ?? false,
    parentId: found.parentFolderId ?? "",
    parent,
  };
}

export function namesIn(path = ""): string[] {
  return path.split("/").filter(Boolean);
}

/** Return the address that opens an entry. `list`: the address to which a preview returns. */
export function addressOf({ id, name, isFolder, parentId, parent }: Entry, list: string): string {
  if (!isFolder) return `/preview/${id}?${new URLSearchParams({ in: list })}`;
  return parentId ? pathTo([...parent.names, name], parent.base) : `/shared/${id}`;
}

/** Return the address of a file's bytes. */
export function contentUrl({ id, name, version }: Entry): string {
  return `/files/${id}/${encodeURIComponent(name)}?version=${version}`;
}

/** Whether to offer renaming, moving and deleting. The server decides. */
export function isChangeable({ parent, parentId }: Entry): boolean {
  return parent.permission !== "read" && parentId !== "";
}
