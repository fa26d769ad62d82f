/** All pictures and videos by date: what the rest of the page uses. */
export { FoundPhotos } from "./found.tsx";
