/** Notices: what a first visit needs. */
export { announcement, Bell } from "./bell.tsx";
