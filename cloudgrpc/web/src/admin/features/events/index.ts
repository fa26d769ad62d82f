/** Events: what the rest of the console uses. */
export { EventList, EventsPage, Feed } from "./events.tsx";
