/** Public links, and sharing with people: what loads on demand. */
export { share } from "./views/dialog.tsx";
export { SharedPage } from "./views/shared.tsx";
