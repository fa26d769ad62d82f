/** Folders, what can be done with files, previews and the trash: what the rest of the page uses. */
export { newFolder } from "./actions/changes.ts";
export { follow } from "./actions/download.ts";
export { type Action, offerSharing } from "./actions/offered.tsx";
export { FolderPage } from "./browse/folder.tsx";
export { SelectionBar } from "./browse/heads.tsx";
export { Look } from "./browse/item.tsx";
export { pressed } from "./browse/keyboard.ts";
export { confirmedAt, listing, refresh, watchListing } from "./browse/listing.ts";
export { pointing } from "./browse/pointing.ts";
export { FavouritesPage, RecentPage, SearchPage } from "./browse/search.tsx";
export { selection } from "./browse/selection.ts";
export { dayOf, type Month } from "./browse/timeline.ts";
export { selectDays, selectMonth, want } from "./browse/timeline_reading.ts";
export { currentDestination } from "./destination.ts";
export { askAboutEachName, type NameChoices } from "./dialogs/names.tsx";
export { type Drive, drive, type Existing } from "./drive.ts";
export { addressOf, type Entry, namesIn } from "./entries.ts";
