/** What exists in folders of the server. */
import { type Answers, call, pages } from "../../lib/api.ts";
import { compared } from "../../lib/free_names.ts";
import type { Drive, Existing } from "../transfers/folders.ts";

const FEW = 8; // up to this many names are looked up one by one, otherwise the folder is listed
const PAGE = 2000;

export const drive: Drive = {
  async find(folderId, names) {
    const found = new Map<string, Existing>();
    const prefixes = names.length > FEW ? [""] : names;
    await Promise.all(prefixes.map(async (namePrefix) => {
      const listed = pages((pageToken) =>
        call("FileService/ListFiles", { folderId, namePrefix, pageSize: PAGE, pageToken })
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
  for (const { fileId = "", filename = "", version = 1 } of files) {
    found.set(compared(filename), { id: fileId, isFolder: false, version });
  }
  for (const { folderId = "", folderName = "" } of folders) {
    found.set(compared(folderName), { id: folderId, isFolder: true, version: 0 });
  }
}
