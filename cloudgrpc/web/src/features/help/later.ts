/** The guide for customers: what loads on demand. */
export { HelpPage } from "./help.tsx";
