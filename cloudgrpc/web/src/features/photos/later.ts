/** All pictures and videos by date: what loads on demand. */
export { ResultsPage } from "./found.tsx";
export { PhotosPage } from "./photos.tsx";
