/** Public exports of the cluster maintenance feature. */
export { checkCluster } from "./checking.tsx";
export { ClockItem, reclaim, reconcile, restoreNewerState, UpkeepPage } from "./upkeep.tsx";
