/** All pictures and videos by date: what loads on demand. */
export { PhotosPage } from "./photos.tsx";
