/** Exports used by the rest of the web app for public links and sharing. */
export { sharingActions } from "./actions.ts";
