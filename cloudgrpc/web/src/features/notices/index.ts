/** Notification exports needed for the initial page load. */
export { announcement, Bell } from "./bell.tsx";
