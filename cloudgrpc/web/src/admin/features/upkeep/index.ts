/** Work on the whole cluster: what the rest of the console uses. */
export { checkCluster } from "./checking.tsx";
export { ClockItem, reclaim, reconcile, restoreNewerState, UpkeepPage } from "./upkeep.tsx";
