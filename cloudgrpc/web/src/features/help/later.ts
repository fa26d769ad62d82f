/** Lazy-loaded exports for the user guide. */
export { HelpPage } from "./help.tsx";
