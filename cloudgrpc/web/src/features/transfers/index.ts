/** Uploads: what the rest of the page uses. */
export { openAddMenu } from "./choosing/add.tsx";
export { chooseFiles } from "./choosing/choosing.ts";
export { Queue } from "./queue_view.tsx";
export { CutOffNote } from "./resuming/cut_off_note.tsx";
