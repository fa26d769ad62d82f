/** The parts of "Available offline" that a first visit needs. */
export { getOfflineAction, startOffline } from "./entry_points.ts";
