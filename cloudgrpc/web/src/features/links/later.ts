/** Public links, albums, and sharing with people: what loads on demand. */
export { addToAlbum, removeFromAlbum } from "./albums/changes.tsx";
export { AlbumsPage } from "./albums/pages.tsx";
export { share } from "./views/dialog.tsx";
export { JoinPage } from "./views/join.tsx";
export { SharedPage } from "./views/shared.tsx";
