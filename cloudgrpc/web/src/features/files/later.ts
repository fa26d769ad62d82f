/** Lazy-loaded exports for folders, file actions, previews and the trash. */
export { copy, move } from "./actions/move_and_copy.ts";
export { moveTo } from "./actions/file_placement.ts";
export { FavouritesPage, RecentPage, SearchPage } from "./browse/search.tsx";
export { changeDate } from "./photo_dates/date.tsx";
export { askForFolder, foldersIn } from "./dialogs/folders.tsx";
export { selectStem } from "./dialogs/name.tsx";
export { askAboutEachName } from "./dialogs/name_conflicts.tsx";
export { EditorPage } from "./editor/editor.tsx";
export { newTextFile } from "./editor/new_file.ts";
export { setHidden } from "./hidden_photos/actions.ts";
export { HiddenPage } from "./hidden_photos/page.tsx";
export { showHistory } from "./history/history.tsx";
export { MassChangePage } from "./trash/mass_change.tsx";
export { showRewind } from "./trash/rewind.tsx";
export { PreviewPage } from "./preview/preview.tsx";
export { chooseView, isBrowserSupported, isSmall } from "./preview/views.ts";
export { ContentNotes, isSearchPartial } from "./search/notes.tsx";
export { TrashPage } from "./trash/trash.tsx";
