/** Lazy-loaded exports for storage cleanup (large files and duplicates). */
export { CleanupLink, CleanupPage } from "./cleanup.tsx";
