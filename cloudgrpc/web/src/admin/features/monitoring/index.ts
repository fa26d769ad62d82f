/** The cluster's health: what the rest of the console uses. */
export { OverviewPage } from "./overview.tsx";
