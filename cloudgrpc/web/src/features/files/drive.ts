/** What exists in folders of the server. */
import { type Answers, call, pages } from "../../lib/api.ts";
import { compared } from "../../lib/free_names.ts";

const FEW = 8; // up to this many names are looked up one by one, otherwise the folder is listed
const PAGE = 2000;

/** Something that exists on the server. */
export interface Existing {
  id: string;
  isFolder: boolean;
  version: number;
  checksum?: string | undefined;
  /** The address of whoever stored a file's newest version, and when. */
  madeBy?: string | undefined;
  storedAt?: string | undefined;
}

/** Look up and create folders on the server. */
export interface Drive {
  /** Return at least what begins with one of the names in a folder, as they are compared. */
  find(folderId: string, names: string[]): Promise<Map<string, Existing>>;
  /** Return the ID of a new folder. */
  create(folderId: string, name: string): Promise<string>;
}

export const drive: Drive = {
  async find(folderId, names) {
    const found = new Map<string, Existing>();
    const prefixes = names.length > FEW ? [""] : names;
    await Promise.all(prefixes.map(async (namePrefix) => {
      const listed = pages((pageToken) =>
        call("FileService/ListFiles", { folderId, namePrefix, pageSize: PAGE, pageToken, withAuthors: true })
      );
      for await (const page of listed) add(page, found);
    }));
    return found;
  },

  async create(folderId, name) {
    return (await call("FileService/CreateFolder", { parentFolderId: folderId, folderName: name })).folderId ?? "";
  },
};

function add({ files = [], folders = [] }: Answers["FileService/ListFiles"], found: Map<string, Existing>): void {
  for (
    const { fileId = "", filename = "", version = 1, checksum, madeByEmail: madeBy, modifiedAt: storedAt } of files
  ) {
    found.set(compared(filename), { id: fileId, isFolder: false, version, checksum, madeBy, storedAt });
  }
  for (const { folderId = "", folderName = "" } of folders) {
    found.set(compared(folderName), { id: folderId, isFolder: true, version: 0 });
  }
}
