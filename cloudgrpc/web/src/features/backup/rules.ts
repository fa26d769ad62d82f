/**
 * The rules for backup uploads. Unlike ordinary uploads, they follow the data saver settings and never prompt the user.
 */
import { call } from "../../lib/api.ts";
import { compared, numbered } from "../../lib/free_names.ts";
import { t } from "../../lib/language.ts";
import { drive } from "../files/index.ts";
import {
  CHUNK_BYTES,
  folderOf,
  Held,
  inWorker,
  listed,
  nameOf,
  type Rules,
  type Stored,
  takeName,
  type Upload,
} from "../transfers/index.ts";
import { fitsToday, lacksWifi, spend } from "./allowance.ts";
import { choices } from "./choices.ts";
import { canShrink, smallerOf } from "./smaller.ts";

/**
 * The size of the last smaller copy. It's used as an estimate for the next, so that copies don't have to be made long
 * before they're uploaded.
 */
let smallerBytes = 0;

export const rules: Omit<Rules, "end"> = {
  holdUp(upload) {
    if (lacksWifi()) return t("Waiting for Wi-Fi");
    const willShrink = !upload.isReady && choices.value.isSmaller && canShrink(upload.file);
    // Videos are uploaded one chunk at a time, over several days if necessary.
    const bytes = Math.min(willShrink ? smallerBytes : CHUNK_BYTES, upload.file.size - upload.kept);
    return upload.mayBeKnown || fitsToday(bytes) ? "" : t("Daily limit reached");
  },

  async ready(upload, folderId) {
    await shrink(upload);
    return await findName(upload, folderId);
  },

  meter(transmit) {
    return async (method, url, options) => {
      const bytes = options.body?.size ?? 0;
      if (lacksWifi() || (bytes && !fitsToday(bytes))) throw new Held();
      spend(bytes); // count up front, because requests run concurrently
      let sent = 0;
      try {
        return await transmit(method, url, { ...options, onSent: (count) => options.onSent?.(sent = count) });
      } catch (error) {
        spend(sent - bytes);
        throw error;
      }
    };
  },
};

/**
 * The rules for imports. An import replaces the originals kept by another service, so it never uploads smaller copies.
 */
export const rulesForOriginals: Omit<Rules, "end"> = { ...rules, ready: findName };

async function shrink(upload: Upload): Promise<void> {
  const { file, original } = upload;
  if (!choices.value.isSmaller || !original || file.size !== original.size) return;
  const copy = await smallerOf(file);
  if (copy === file) return;
  smallerBytes = copy.size;
  original.checksum ??= await inWorker("checksum", file);
  if (original.checksum) Object.assign(upload, { file: copy, fingerprint: `${upload.fingerprint}-smaller` });
}

/**
 * Give the upload an unused name.
 *
 * If a file with that name already has the same content (after a lost response, for example), return that file instead.
 */
async function findName(upload: Upload, folderId: string): Promise<Stored | undefined> {
  const [name, folder] = [nameOf(upload.path), folderOf(upload.path)];
  let found = [...await drive.find(folderId, [name])];
  if (found.some(([key]) => key === compared(name))) {
    found = [...found, ...await drive.find(folderId, [numbered(name, 2).replace(/2\)[^)]*$/, "")])];
    const checksum = await inWorker("checksum", upload.file);
    const [, same] = found.find(([, existing]) => checksum && existing.checksum === checksum) ?? [];
    if (same && await isWhole(upload.file.size, same.checksum)) return { fileId: same.id, version: same.version };
  }
  const underWay = listed().filter((each) => each.isReady && each.state !== "done" && folderOf(each.path) === folder);
  upload.name = takeName(name, new Set([...found.map(([key]) => key), ...underWay.map((each) => compared(each.name))]));
}

async function isWhole(size: number, checksum: string | undefined): Promise<boolean> {
  const { found = [] } = await call("UploadService/FindContents", { contents: [{ size: String(size), checksum }] });
  return found[0];
}
