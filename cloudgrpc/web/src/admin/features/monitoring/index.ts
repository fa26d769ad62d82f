/** Public exports of the cluster monitoring feature. */
export { OverviewPage } from "./overview.tsx";
