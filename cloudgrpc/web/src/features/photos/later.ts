/** The lazily loaded parts of Photos, which shows all pictures and videos by date. */
export { ResultsPage } from "./search_results.tsx";
export { PhotosPage } from "./photos.tsx";
