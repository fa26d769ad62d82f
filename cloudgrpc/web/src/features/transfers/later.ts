/** Lazy-loaded exports for uploads. */
export { uploadNewVersion } from "./new_version/upload.ts";
export { offerToResume } from "./resuming/resume_dialog.tsx";
export { StorageOptions } from "./storage_options.tsx";
