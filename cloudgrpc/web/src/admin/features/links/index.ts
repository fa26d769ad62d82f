/** Public links: what the rest of the console uses. */
export { LinkList, LinksPage } from "./links.tsx";
export { ReportsPage } from "./reports.tsx";
