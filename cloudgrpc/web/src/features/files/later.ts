/** Lazy-loaded exports for folders, file actions, previews and the trash. */
export { copy, move } from "./actions/elsewhere.ts";
export { moveTo } from "./actions/placing.ts";
export { FavouritesPage, RecentPage, SearchPage } from "./browse/search.tsx";
export { changeDate } from "./dating/date.tsx";
export { foldersIn } from "./dialogs/folders.tsx";
export { askAboutEachName } from "./dialogs/names.tsx";
export { EditorPage } from "./editor/editor.tsx";
export { newTextFile } from "./editor/new_file.ts";
export { setHidden } from "./hiding/hiding.ts";
export { HiddenPage } from "./hiding/page.tsx";
export { showHistory } from "./history/history.tsx";
export { MassChangePage } from "./trash/mass_change.tsx";
export { showRewind } from "./trash/rewind.tsx";
export { PreviewPage } from "./preview/preview.tsx";
export { TrashPage } from "./trash/trash.tsx";
