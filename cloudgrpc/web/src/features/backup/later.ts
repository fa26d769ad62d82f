/** The lazily loaded parts of phone backup. */
export { BackupPage } from "./page.tsx";
export { resumeBackup } from "./running.ts";
export { planImport } from "./takeout/importing.ts";
