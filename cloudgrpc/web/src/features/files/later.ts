/** Folders, what can be done with files, previews and the trash: what loads on demand. */
export { TrashPage } from "./trash/trash.tsx";
