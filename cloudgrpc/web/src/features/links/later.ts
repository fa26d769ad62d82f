/** Lazy-loaded exports for public links, albums and sharing. */
export { AddingBar } from "./albums/adding.tsx";
export { addToAlbum, removeFromAlbum } from "./albums/changes.tsx";
export { AlbumsPage } from "./albums/pages.tsx";
export { AlbumCards, allAlbums } from "./albums/parts.tsx";
export { changeMembers } from "./members.ts";
export { share } from "./views/dialog.tsx";
export { JoinPage } from "./views/join.tsx";
export { sharePhotos } from "./views/photos.tsx";
export { Sending } from "./views/sending.tsx";
export { SharedPage } from "./views/shared.tsx";
