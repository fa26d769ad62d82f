/** Scanning documents, and saving files that other apps share. All of it is loaded on demand. */
export { ScanPage } from "./scan.tsx";
export { SaveFilesPage } from "./shared_files.tsx";
export { WaitingFilesPage } from "./waiting_banner.tsx";
