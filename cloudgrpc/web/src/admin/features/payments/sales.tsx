/** The sales report: monthly revenue, renewals, upcoming expiries, and free versus paid storage. */
import type { JSX } from "preact";
import { day, formatDate, money, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { ShopMonth, ShopReportResponse } from "../../../lib/rpc_types.ts";
import { call, num } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { formatCount, formatPercent } from "../../lib/texts.ts";
import { type Column, KeyValueList, Live, Section, Table } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/confirmations.tsx";
import { downloadPayments, saveCsv } from "./downloads.ts";

const REPORT_POLL_MS = 60_000; // infrequent, because the gateway has to read every account

export function SalesPage(): JSX.Element {
  const report = useLive(() => call("GetShopReport", {}), "", REPORT_POLL_MS);
  return (
    <Section
      title={t("Sales")}
      actions={<ActionButton needs="view" name={t("Export all as CSV")} run={() => downloadPayments({})} />}
    >
      <Live of={report}>
        {(found) => (
          <>
            {(found.months || !found.testMonths) && <MonthlySales months={found.months} />}
            {found.testMonths && <MonthlySales isTest months={found.testMonths} />}
            <Renewals report={found} />
            <FreeAndPaidStorage report={found} />
          </>
        )}
      </Live>
    </Section>
  );
}

function MonthlySales({ months = [], isTest }: { months?: ShopMonth[] | undefined; isTest?: boolean }): JSX.Element {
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
    <Section
      isPart
      title={t(isTest ? "Test sales by month" : "Revenue by month")}
      actions={!isTest && rows.length > 0 && (
        <ActionButton class="plain" needs="view" name={t("Download as CSV")} run={save} />
      )}
    >
      <Table
        rows={rows}
        id="id"
        columns={[
          [t("Month (UTC)"), ({ month }) => formatDate(new Date(`${month}-15`), { month: "long", year: "numeric" })],
          [t("Payments"), (row) => formatCount(row.payments), "titled"],
          [t(isTest ? "Test sales" : "Sales"), (row) => money(row.revenueXaf, row.currency), "titled"],
          [t("Refunded"), (row) => money(row.refundedXaf, row.currency), "titled"],
          [t(isTest ? "After refunds" : "Revenue"), (row) => money(row.netXaf, row.currency), "titled"],
          ...(rows.some((row) => row.feesXaf) ? [fees] : []),
        ]}
      />
    </Section>
  );
}

function Renewals({ report }: { report: ShopReportResponse }): JSX.Element {
  const [ended, renewed] = [num(report.periodsEnded), num(report.periodsRenewed)];
  return (
    <>
      <Section isPart title={t("Renewals in the last year")}>
        <KeyValueList
          class="sums"
          of={[
            [t("Paid periods that expired"), formatCount(ended)],
            [t("Renewed within 30 days"), ended > 0 && `${formatCount(renewed)} (${formatPercent(renewed / ended)})`],
          ]}
        />
      </Section>
      <Section isPart title={t("Expiring within 14 days")}>
        <Table
          rows={report.ending}
          id="email"
          columns={[
            [t("Account"), (plan) => plan.email],
            [t("Storage"), (plan) => size(plan.storageBytes)],
            [t("Expires"), (plan) => day(plan.until!)],
          ]}
        />
      </Section>
    </>
  );
}

function FreeAndPaidStorage({ report }: { report: ShopReportResponse }): JSX.Element {
  return (
    <Section isPart title={t("Free and paid storage")}>
      <Table
        rows={[
          { name: t("Free accounts"), ...report.free },
          { name: t("Other accounts (paid, refunded or given storage)"), ...report.paying },
        ]}
        id="name"
        columns={[
          [t("Type"), (group) => group.name],
          [t("Accounts"), (group) => formatCount(group.accounts), "titled"],
          [t("Allocated"), (group) => size(group.quotaBytes), "titled"],
          [t("Used"), (group) => size(group.usedBytes), "titled"],
        ]}
      />
    </Section>
  );
}
