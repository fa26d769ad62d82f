/** Public links, and sharing with people: what the rest of the page uses. */
export { sharingActions } from "./actions.ts";
