/** The maintenance tasks that are failing, with their error counts. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import { num } from "../../lib/api.ts";
import { cluster } from "../../lib/live_updates.ts";
import { formatCount, formatTimestamp } from "../../lib/texts.ts";
import { Section, Table } from "../../ui/parts.tsx";

export function TaskErrorList(): JSX.Element | null {
  // A recovered task needs no action. Even a new server can have one, if its first backup ran before its nodes started.
  const rows = cluster.value.taskErrors
    ?.filter((row) => num(row.consecutiveErrors))
    .map((row) => ({ ...row, id: `${row.task} ${row.gateway}` }));
  if (!rows?.length) return null;
  return (
    <Section isPart title={t("Maintenance errors")}>
      <Table
        rows={rows}
        id="id"
        columns={[
          [t("Task"), (row) => row.task],
          [t("Status"), (row) => t("Failing since {time}", { time: formatTimestamp(row.failingSince) })],
          [t("Errors"), (row) => formatCount(row.errorCount), "titled"],
          [t("Gateway"), (row) => row.gateway, "titled"],
          [t("Last error"), (row) => `${formatTimestamp(row.lastErrorAt)} · ${row.lastError}`, "titled"],
        ]}
      />
    </Section>
  );
}
