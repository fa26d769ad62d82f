/** Lazy-loaded exports for public links, albums and sharing. */
export { AddingBar } from "./albums/add_photos.tsx";
export { addToAlbum, removeFromAlbum } from "./albums/changes.tsx";
export { AlbumsPage } from "./albums/pages.tsx";
export { AlbumCards, allAlbums } from "./albums/parts.tsx";
export { changeMembers } from "./album_items.ts";
export { confirmAbandoningFolders } from "./ownership/dependent_folders.tsx";
export { share } from "./panel/share.tsx";
export { JoinPage } from "./views/join.tsx";
export { sharePhotos } from "./views/photos.tsx";
export { Sending } from "./views/share_buttons.tsx";
export { shareCopy } from "./views/share_copy.tsx";
export { SharedPage } from "./shared/page.tsx";
export { showOffer } from "./ownership/answering.tsx";
export { showOldCopy } from "./shared/consent.tsx";
export { fetchAcceptedShares } from "./shared/with_me.tsx";
export { showView, View } from "./panel/navigation.tsx";
export { copyPublicLink, toShareable } from "./links.ts";
export { copyMembersLink } from "./panel/members_link.tsx";
