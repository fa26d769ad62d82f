/** Upload metadata for the requests that take JSON. */
import type { Requests } from "../../../lib/api.ts";
import type { Upload } from "../upload.ts";
import { getModifiedNs } from "./file_time.ts";

export function uploadMetadata(
  { file, name, requestId, expectedVersion }: Upload,
  parentFolderId: string,
): Requests["UploadService/CopyContent"]["metadata"] {
  return {
    filename: name,
    fileSize: String(file.size),
    mimeType: file.type,
    parentFolderId,
    requestId,
    expectedVersion,
    onlyIfChanged: true,
    attributes: { modifiedNs: getModifiedNs(file) },
  };
}
