/** Public exports of the links feature. */
export { LinkList, LinksPage } from "./links.tsx";
export { ReportsPage } from "./reports.tsx";
