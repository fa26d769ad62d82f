/** The exports that the rest of the web app uses for folders, file actions, previews and the trash. */
export { createFolder, reportTrashed } from "./actions/changes.ts";
export { runForEach } from "./actions/bulk_operations.ts";
export {
  type FileAction,
  getDeviceActions,
  getSharingActions,
  registerDeviceActions,
  registerSharingActions,
} from "./actions/file_actions.tsx";
export { FolderPage } from "./browse/folder.tsx";
export { SelectionBar } from "./browse/list_header.tsx";
export { FileThumbnail } from "./browse/item.tsx";
export { handleListKey } from "./browse/keyboard.ts";
export { HAS_MOUSE } from "./browse/layout.ts";
export { List } from "./browse/list.tsx";
export {
  addEntries,
  confirmedAt,
  hasRefreshFailed,
  isFolderList,
  listing,
  refresh,
  refreshCount,
  selectedEntries,
  stopIfSignedOut,
  watchListing,
} from "./browse/listing.ts";
export { watchSharedUrls } from "./browse/shared_folder_urls.ts";
export { parsePhotoFilter, type PhotoFilter, timelineUrl } from "./browse/photo_filter.ts";
export { pointerHandlers } from "./browse/pointer_events.ts";
export { fetchPhotos } from "./browse/photo_queries.ts";
export { searchUrl } from "./browse/search_urls.ts";
export { selection } from "./browse/selection.ts";
export { countPhotos, getDayKey, type Month } from "./browse/timeline.ts";
export { currentDestination, destinationAt } from "./destination.ts";
export { askForName } from "./dialogs/name.tsx";
export type { ConflictChoices } from "./dialogs/name_conflicts.tsx";
export { type Drive, drive, type ExistingItem } from "./drive.ts";
export {
  contentUrl,
  type Entry,
  entryUrl,
  fromFoundEntry,
  OWN_ROOT,
  pagesUrl,
  pictureUrl,
  sharedItemUrl,
  splitPath,
  toEntry,
  withLiveVideos,
  withoutClutter,
} from "./entries.ts";
export { offlineCopies, type OfflineList, OfflineMark } from "./offline_copies.tsx";
export { useWasInView } from "./thumbnails/in_view.ts";
export { useThumbnail } from "./thumbnails/thumbnail.ts";
export { countPublicLinks, PublicMark } from "./audience/marks.tsx";
