/** Public exports of the events feature. */
export { EventList, EventsPage, Feed } from "./events.tsx";
