/** Lazy-loaded exports for "Available offline". */
export { toggleOffline } from "./dialog.tsx";
export { OfflinePage, ShownOrKept } from "./page.tsx";
export { watchOfflineItems } from "./watching.ts";
