/** The public interface of the uploads feature. */
export { openAddMenu } from "./choosing/add.tsx";
export { chooseFiles, chosen, itemOf, screenUploads } from "./choosing/choosing.ts";
export { MAX_ASKED } from "./contents/deduplication.ts";
export { inWorker } from "./contents/reading.ts";
export { pause, remove, resume, retry } from "./controls.ts";
export { failureText } from "./failures.ts";
export { changed, listed, pace } from "./list.ts";
export { folderOf, nameOf, takeName } from "./names.ts";
export { addRuled, next } from "./queue.ts";
export { headline, Queue, WayOut } from "./queue_view.tsx";
export { CutOffNote } from "./resuming/cut_off_note.tsx";
export { persistently } from "./sending/persistence.ts";
export { CHUNK_BYTES, type Stored } from "./sending/tus.ts";
export { summarize } from "./summary.ts";
export { Held, type Rules, type Upload, type UploadItem } from "./upload.ts";
