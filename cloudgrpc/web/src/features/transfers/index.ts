/** The public interface of the uploads feature. */
export { openAddMenu } from "./picker/add.tsx";
export { chooseFiles, openFilePicker, setUploadInterceptor, toUploadItem } from "./picker/file_picker.ts";
export { MAX_FILES_PER_REQUEST } from "./contents/deduplication.ts";
export { runInWorker } from "./contents/worker_client.ts";
export { pause, remove, resume, retry } from "./controls.ts";
export { failureText } from "./failures.ts";
export { changeCount, getUploads, pace } from "./list.ts";
export { basename, dirname, reserveName, timestampedName } from "./names.ts";
export { getNewVersionActions } from "./new_version/action.ts";
export { addFilesWithRules, processQueue } from "./queue.ts";
export { headline, Queue } from "./queue_view.tsx";
export { deleteKeptFiles, keepAndUpload, storeKeptFiles, waitingChanges } from "./resuming/kept_uploads.ts";
export { InterruptedUploadsBanner } from "./resuming/resume_banner.tsx";
export { CHUNK_BYTES } from "./sending/piece_size.ts";
export { withRetries } from "./sending/retries.ts";
export type { StoredFile } from "./sending/tus.ts";
export { summarize } from "./summary.ts";
export { isActive, type Upload, UploadHeldError, type UploadItem, type UploadRules } from "./upload.ts";
