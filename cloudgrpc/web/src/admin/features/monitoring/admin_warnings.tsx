/** Warnings that need an admin's attention, each with its fix, in the order the gateway lists them. */
import type { JSX } from "preact";
import { translateCoded } from "../../../lib/catalogue.ts";
import { deployment } from "../../../lib/commands.ts";
import { duration } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { Concern, Concerns as Catalogue } from "../../../lib/rpc_types.ts";
import { ErrorBoundary } from "../../../ui/error_boundary.tsx";
import { Link } from "../../../ui/link.tsx";
import { currentAdmin } from "../../lib/api.ts";
import { cluster, nodes } from "../../lib/live_updates.ts";
import { Bar } from "../../ui/charts.tsx";
import { Item } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/confirmations.tsx";
import { addNode, ReadmitButton, repair, timeLeftSuffix } from "../nodes/index.ts";
import {
  checkCluster,
  ClockItem,
  confirmLowerSetting,
  reclaimSpace,
  reconcile,
  restoreNewerState,
} from "../maintenance/index.ts";
import { RecoveryCodeItem } from "./recovery_code.tsx";

/** Kinds that can appear several times without a node to tell them apart. */
const REPEATED_KINDS = ["task_failing", "retention_lowered", "retention_differs"];

const addNodeButton = () => <ActionButton name={t("Add node")} run={addNode} />;
/**
 * Buttons that fix a warning, keyed by its code. They replace the gateway's advice, whose English text refers to the
 * command line.
 */
const FIX_BUTTONS: { [Code in keyof Catalogue]?: (facts: Record<string, string>) => JSX.Element } = {
  retention_lowered: ({ setting }) => <ActionButton name={t("Review")} run={() => confirmLowerSetting(setting)} />,
  lost: () => (
    <>
      <ActionButton needs="view" name={t("Check")} run={checkCluster} />
      <ReadmitButton />
    </>
  ),
  no_writes: addNodeButton,
  restored: () => <ActionButton name={t("Allow writes")} run={reconcile} />,
  database_behind: () => (
    <>
      <ActionButton name={t("Restore from nodes")} run={restoreNewerState} />
      <ActionButton name={t("Keep this database")} run={reconcile} />
    </>
  ),
  few_nodes: addNodeButton,
  missing: () => <ActionButton name={t("Repair")} run={repair} />,
  pool_full: () => (
    <>
      {addNodeButton()}
      <ActionButton name={t("Free up space")} run={reclaimSpace} />
    </>
  ),
  promised: addNodeButton,
  reports: () => <Link class="button" href="/admin/reports">{t("Review")}</Link>,
  claims: reviewClaimsButton,
  money_missing: reviewClaimsButton,
  orders_unclaimed: reviewClaimsButton,
  money_without_order: reviewClaimsButton,
  money_maybe_counted: reviewClaimsButton,
  payments_disputed: reviewClaimsButton,
  balance_unconfirmed: reviewClaimsButton,
  payments: reviewPaymentsButton,
  money_owed: reviewPaymentsButton,
  free_storage_owed: addNodeButton,
};

function reviewPaymentsButton(): JSX.Element {
  return <Link class="button" href="/admin/payments">{t("Review")}</Link>;
}

function reviewClaimsButton(): JSX.Element {
  return <Link class="button" href="/admin/claims">{t("Review")}</Link>;
}

export function Warnings(): JSX.Element {
  return (
    <ul class="items">
      {cluster.value.concerns?.map((warning) => (
        <ErrorBoundary
          key={`${warning.kind} ${warning.nodeId} ${REPEATED_KINDS.includes(warning.kind!) ? warning.title : ""}`}
        >
          <Warning {...warning} />
        </ErrorBoundary>
      ))}
    </ul>
  );
}

function Warning({ coded: symptom, diagnosis, nodeId: node, gravity, title = "", advice }: Concern): JSX.Element {
  const coded = diagnosis ?? symptom;
  const code = coded?.code as keyof Catalogue;
  if (code === "clock") return <ClockItem />;
  if (["key_unsaved", "recovery_code_needed"].includes(code) && currentAdmin.value?.role === "own") {
    return <RecoveryCodeItem isNewServer={code !== "key_unsaved"} />;
  }
  const { chunks = {}, totalChunks } = cluster.value;
  const words = translateCoded("concern", coded) ?? title;
  // These buttons are only one step of a recovery, while `--recover` does them all.
  const namesRecovery = ["restored", "database_behind"].includes(code) &&
    ["systemd", "serve", "container"].includes(deployment.value.installation ?? "");
  const hint = FIX_BUTTONS[code] && !namesRecovery ? "" : translateCoded("concern", coded, "hint") ?? advice;
  const time = duration(nodes.value.find((each) => each.nodeId === node)?.heartbeatAgeS ?? 0);
  const head = code === "offline" ? t("{node} has been offline for {time}", { node: node!, time }) : words;
  return (
    <Item
      icon="warning"
      tone={gravity === "critical" ? "bad" : "warn"}
      title={code === "missing" ? head + timeLeftSuffix(chunks.repairSecondsLeft) : head}
      text={code === "missing" ? <Bar isWork name={t("Repair")} part={chunks.whole} all={totalChunks} /> : hint}
    >
      {node
        ? <Link class="button" href={`/admin/nodes/${node}`}>{t("View {node}", { node })}</Link>
        : FIX_BUTTONS[code]?.(JSON.parse(coded?.facts || "{}"))}
    </Item>
  );
}
