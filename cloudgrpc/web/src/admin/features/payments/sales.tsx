/** The sales report: monthly revenue, renewals, upcoming expiries, and free versus paid storage. */
import type { JSX } from "preact";
import { day, money, size, written } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { ShopMonth, ShopReportResponse } from "../../../lib/rpc_types.ts";
import { call, num } from "../../lib/api.ts";
import { useLive } from "../../lib/live.ts";
import { count, percent } from "../../lib/texts.ts";
import { type Column, Live, Pairs, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { downloadPayments, saveCsv } from "./downloads.ts";

const REPORT_MS = 60_000; // infrequent, because the gateway has to read every account

export function SalesPage(): JSX.Element {
  const report = useLive(() => call("GetShopReport", {}), "", REPORT_MS);
  return (
    <Titled
      title={t("Sales")}
      actions={<ActionButton needs="view" name={t("Export all as CSV")} run={() => downloadPayments({})} />}
    >
      <Live of={report}>
        {(found) => (
          <>
            <Months months={found.months} />
            <Renewals report={found} />
            <Groups report={found} />
          </>
        )}
      </Live>
    </Titled>
  );
}

function Months({ months = [] }: { months?: ShopMonth[] | undefined }): JSX.Element {
  const rows = months.map(({ month = "", currency, payments, revenueXaf, refundedXaf, feesXaf = 0 }) => ({
    id: `${month} ${currency}`,
    month,
    currency,
    payments: num(payments),
    revenueXaf: num(revenueXaf),
    refundedXaf: num(refundedXaf),
    feesXaf,
    netXaf: num(revenueXaf) - num(refundedXaf),
  })).sort((a, b) => b.month.localeCompare(a.month));
  const fees: Column<typeof rows[number]> = [t("Campay fees"), (row) => money(row.feesXaf, row.currency), "titled"];
  const save = () =>
    saveCsv("revenue", rows, ["month", "payments", "revenueXaf", "refundedXaf", "netXaf", "feesXaf", "currency"]);
  return (
    <Titled
      isPart
      title={t("Revenue by month")}
      actions={rows.length > 0 && <ActionButton class="plain" needs="view" name={t("Download as CSV")} run={save} />}
    >
      <Table
        rows={rows}
        id="id"
        columns={[
          [t("Month (UTC)"), ({ month }) => written(new Date(`${month}-15`), { month: "long", year: "numeric" })],
          [t("Payments"), (row) => count(row.payments), "titled"],
          [t("Revenue"), (row) => money(row.revenueXaf, row.currency), "titled"],
          [t("Refunded"), (row) => money(row.refundedXaf, row.currency), "titled"],
          [t("After refunds"), (row) => money(row.netXaf, row.currency), "titled"],
          ...(rows.some((row) => row.feesXaf) ? [fees] : []),
        ]}
      />
    </Titled>
  );
}

function Renewals({ report }: { report: ShopReportResponse }): JSX.Element {
  const [ended, renewed] = [num(report.periodsEnded), num(report.periodsRenewed)];
  return (
    <>
      <Titled isPart title={t("Renewals in the last year")}>
        <Pairs
          class="sums"
          of={[
            [t("Expired plan periods"), count(ended)],
            [t("Renewed within 30 days"), ended > 0 && `${count(renewed)} (${percent(renewed / ended)})`],
          ]}
        />
      </Titled>
      <Titled isPart title={t("Expiring within 14 days")}>
        <Table
          rows={report.ending}
          id="email"
          columns={[
            [t("Account"), (plan) => plan.email],
            [t("Storage"), (plan) => size(plan.storageBytes)],
            [t("Expires"), (plan) => day(plan.until!)],
          ]}
        />
      </Titled>
    </>
  );
}

function Groups({ report }: { report: ShopReportResponse }): JSX.Element {
  return (
    <Titled isPart title={t("Free and paid storage")}>
      <Table
        rows={[{ name: t("Free accounts"), ...report.free }, { name: t("Paying accounts"), ...report.paying }]}
        id="name"
        columns={[
          [t("Type"), (group) => group.name],
          [t("Accounts"), (group) => count(group.accounts), "titled"],
          [t("Allocated"), (group) => size(group.quotaBytes), "titled"],
          [t("Used"), (group) => size(group.usedBytes), "titled"],
        ]}
      />
    </Titled>
  );
}
