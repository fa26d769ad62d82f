/** Look up existing files and create folders on the server. */
import { call, paginate, type Responses } from "../../lib/api.ts";
import { normalizeName } from "../../lib/free_names.ts";

const MAX_NAME_LOOKUPS = 8; // Look up at most this many names individually. For more, list the whole folder.
const PAGE = 2000;

/** A file or folder that exists on the server. */
export interface ExistingItem {
  id: string;
  name?: string;
  isFolder: boolean;
  version: number;
  checksum?: string | undefined;
  /** The email address and name of the user who saved the file's latest version, and when they saved it. */
  madeBy?: string | undefined;
  madeByName?: string | undefined;
  storedAt?: string | undefined;
  marks?: string[] | undefined;
  isUnreadable?: boolean | undefined;
  /** Only set for a folder: whether it's hidden from Photos. */
  isHidden?: boolean | undefined;
}

/** Server operations for looking up names and creating folders. */
export interface Drive {
  /** Return the folder's items that start with any of `names`, and possibly others, keyed by normalised name. */
  find(folderId: string, names: string[]): Promise<Map<string, ExistingItem>>;
  /** Create a folder and return its ID. */
  create(folderId: string, name: string): Promise<string>;
}

export const drive: Drive = {
  async find(folderId, names) {
    const found = new Map<string, ExistingItem>();
    const prefixes = names.length > MAX_NAME_LOOKUPS ? [""] : names;
    await Promise.all(prefixes.map(async (namePrefix) => {
      const listed = paginate((pageToken) =>
        call("FileService/ListFiles", { folderId, namePrefix, pageSize: PAGE, pageToken, withAuthors: true })
      );
      for await (const page of listed) collectItems(page, found);
    }));
    return found;
  },

  async create(folderId, name) {
    return (await call("FileService/CreateFolder", { parentFolderId: folderId, folderName: name })).folderId ?? "";
  },
};

function collectItems(
  { files = [], folders = [] }: Responses["FileService/ListFiles"],
  found: Map<string, ExistingItem>,
): void {
  for (
    const {
      fileId = "",
      filename = "",
      version = 1,
      checksum,
      madeByEmail: madeBy,
      madeByName,
      modifiedAt: storedAt,
      marks,
      isUnreadable,
    } of files
  ) {
    found.set(normalizeName(filename), {
      id: fileId,
      name: filename,
      isFolder: false,
      version,
      checksum,
      madeBy,
      madeByName,
      storedAt,
      marks,
      isUnreadable,
    });
  }
  for (const { folderId = "", folderName = "", marks, isHidden } of folders) {
    found.set(normalizeName(folderName), {
      id: folderId,
      name: folderName,
      isFolder: true,
      version: 0,
      marks,
      isHidden,
    });
  }
}
