/** The lazily loaded parts of phone backup. */
export { BackupPage } from "./page.tsx";
export { resumeBackup } from "./active_backup.ts";
export { planImport } from "./takeout/importing.ts";
export { BackupNotes } from "./backup_notes.tsx";
