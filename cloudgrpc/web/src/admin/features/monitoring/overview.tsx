/** The overview page: health, warnings, the last 24 hours, the storage pool, nodes and events. */
import type { JSX } from "preact";
import { money, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { Link } from "../../../ui/link.tsx";
import { num } from "../../lib/api.ts";
import { cluster, clusterError } from "../../lib/live_updates.ts";
import { formatCount, formatTimestamp, formatUsage } from "../../lib/texts.ts";
import { Bar, Chart } from "../../ui/charts.tsx";
import { KeyValueList, Section } from "../../ui/parts.tsx";
import { EventFeed } from "../events/index.ts";
import { SearchIndexItem } from "../maintenance/index.ts";
import { NodeTable } from "../nodes/index.ts";
import { Warnings } from "./admin_warnings.tsx";
import { healthText, riskText } from "./health.ts";
import { StoragePool } from "./pool.tsx";
import { TaskErrorList } from "./task_errors.tsx";

export function OverviewPage(): JSX.Element {
  const status = cluster.value;
  const risk = riskText(status);
  const label = status.hasSharedSpace ? t("Space shared by all accounts") : t("Allocated to accounts");
  const taken = status.hasSharedSpace ? status.globalUsedBytes : status.promisedBytes;
  const hasOnlyTestSales = status.testSalesToday && !status.revenueTodayXaf;
  return (
    <>
      <section class="stack">
        <h1 class="title" aria-live="polite">
          {clusterError.value ? t("The cluster's status is unknown.") : healthText(status)}
        </h1>
        <Warnings />
        {risk && <p class="quiet">{risk}</p>}
      </section>
      <section class="charts">
        <Traffic title={t("Uploads")} part="upBytes" speed={status.upBytesS} />
        <Traffic title={t("Downloads")} part="downBytes" speed={status.downBytesS} />
        <div class="chart">
          <p class="spread">
            <b>{label}</b>
            <span class="quiet">{formatUsage(taken, status.promisableBytes)}</span>
          </p>
          <Bar name={label} part={taken} all={status.promisableBytes} />
          <KeyValueList
            class="sums"
            of={[
              [t("People"), formatCount(status.totalUsers)],
              [t("Files"), formatCount(status.totalFiles)],
              [
                t("Sales today"),
                !status.hasNoSales && !hasOnlyTestSales && money(status.revenueTodayXaf, status.currency),
              ],
              [t("Test sales today"), status.testSalesToday && money(status.testSalesToday, status.currency)],
            ]}
          />
        </div>
      </section>
      <SearchIndexItem onlyWaiting />
      <TaskErrorList />
      <StoragePool />
      <Section isPart title={t("Nodes")}>
        <NodeTable />
      </Section>
      <Section
        isPart
        title={t("Events")}
        actions={<Link class="button plain" href="/admin/events">{t("Show all")}</Link>}
      >
        <EventFeed limit={8} />
      </Section>
    </>
  );
}

function Traffic(
  { title, part, speed }: { title: string; part: "upBytes" | "downBytes"; speed?: number },
): JSX.Element {
  const spans = cluster.value.day ?? [];
  const all = size(spans.reduce((sum, span) => sum + num(span[part]), 0));
  return (
    <Chart
      title={title}
      note={t("{all} in the last 24 hours, currently {speed}/s", { all, speed: size(speed) })}
      points={spans.map((span) => [formatTimestamp(span.beganAt), num(span[part])])}
      written={size}
    />
  );
}
