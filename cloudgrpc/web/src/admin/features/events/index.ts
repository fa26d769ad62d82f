/** Public exports of the events feature. */
export { EventFeed, EventList, EventsPage } from "./events.tsx";
