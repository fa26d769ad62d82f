/** Public exports of the cluster maintenance feature. */
export { checkCluster } from "./consistency_check.tsx";
export { ClockItem, MaintenancePage, reclaimSpace, reconcile, restoreNewerState } from "./maintenance.tsx";
export { confirmLowerSetting } from "./retention.ts";
export { SearchIndexItem } from "./search_index.tsx";
