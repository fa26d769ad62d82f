/** Folders, what can be done with files, previews and the trash: what the rest of the page uses. */
export { newFolder } from "./actions/changes.ts";
export { follow } from "./actions/download.ts";
export { type Action, offerSharing } from "./actions/offered.tsx";
export { FolderPage } from "./browse/folder.tsx";
export { confirmedAt, listing, refresh, watchListing } from "./browse/listing.ts";
export { SearchPage } from "./browse/search.tsx";
export { currentDestination } from "./destination.ts";
export { askAboutEachName, type NameChoices } from "./dialogs/names.tsx";
export { type Drive, drive, type Existing } from "./drive.ts";
export { type Entry, namesIn } from "./entries.ts";
export { PreviewPage } from "./preview/preview.tsx";
