/**
 * The payments page: payments that need a decision, totals and the full list. Dates are in UTC, like the gateway's
 * totals.
 */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { day, formatList, money, size } from "../../../lib/format.ts";
import { msg, t } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import type { PaymentRecord, PaymentTotalsResponse, RevenueDay } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";
import { call, num } from "../../lib/api.ts";
import { cluster, useLive } from "../../lib/live_updates.ts";
import { formatPercent, formatTimestamp } from "../../lib/texts.ts";
import { Chart } from "../../ui/charts.tsx";
import { Field, Filters, Select } from "../../ui/fields.tsx";
import { Badge, Item, KeyValueList, Live, PagedList, Section, Table } from "../../ui/parts.tsx";
import { ActionButton, showInfoDialog } from "../../ui/confirmations.tsx";
import { downloadPayments } from "./downloads.ts";
import { MarkReturnedButton, Payment, PaymentActions, paymentSummary } from "./payment.tsx";
import { paymentState, STATES } from "./state.ts";
import { reasonText } from "./reasons.ts";

const DAY_MS = 86_400_000;
const CHART_DAYS = 30;
const TOTALS_POLL_MS = 60_000; // infrequent, because the gateway asks Campay for the balance each time
const DATE_KINDS = { "": msg("Date ordered"), paid: msg("Date paid") };

export function PaymentsPage(): JSX.Element {
  const first = address.value.query.get("user") ?? "";
  const [{ user, status, from, to, dates }, setFields] = useState<Record<string, string>>({
    user: first,
  });
  const [search, setSearch] = useState("");
  const period = {
    user,
    byDatePaid: dates === "paid",
    since: from && `${from}T00:00:00Z`,
    until: to && new Date(Date.parse(to) + DAY_MS).toISOString(),
  };
  const filter = { ...period, status, search };
  const totals = useLive(
    () => call("GetPaymentTotals", period),
    [period, cluster.value.revenueTodayXaf, cluster.value.testSalesToday],
    TOTALS_POLL_MS,
  );
  return (
    <Section
      title={t("Payments")}
      actions={
        <ActionButton
          needs="view"
          name={t("Download as CSV")}
          run={() => downloadPayments(filter)}
        />
      }
    >
      {totals.data?.hasPlaces && (
        <p class="buttons">
          <Link class="button main" href="/admin/claims">{t("Transfers to confirm")}</Link>
        </p>
      )}
      {cluster.value.paymentsAttention && <PaymentsNeedingDecision />}
      <MoneyToReturn />
      <Filters apply={(fields) => setSearch(fields.search)}>
        <Field label={t("Search by name, number or amount")} name="search" type="search" maxLength={200} />
      </Filters>
      <details open={!!first}>
        <summary>{t("Filter")}</summary>
        <Filters apply={setFields}>
          <Field label={t("Start date (UTC)")} name="from" type="date" max="2999-12-31" />
          <Field label={t("End date")} name="to" type="date" max="2999-12-31" />
          <Select label={t("Filter by")} name="dates" options={DATE_KINDS} />
          <Field label={t("Email address")} name="user" defaultValue={first} />
          <Select label={t("Status")} name="status" options={STATES} />
        </Filters>
      </details>
      {!search && (
        <Live of={totals}>
          {(found) => <Totals totals={found} lastDay={to || cluster.value.askedAt!.slice(0, 10)} />}
        </Live>
      )}
      <PagedList filter={filter} read={(pageToken) => call("ListPayments", { ...filter, pageToken, pageSize: 50 })}>
        {({ payments }) => <PaymentTable payments={payments} byDatePaid={period.byDatePaid} />}
      </PagedList>
    </Section>
  );
}

function PaymentsNeedingDecision(): JSX.Element {
  return (
    <Section isPart title={t("Needs a decision")}>
      <PagedList
        filter={cluster.value.paymentsAttention}
        read={(pageToken) => call("ListPayments", { onlyAttention: true, pageToken, pageSize: 10 })}
      >
        {({ payments }) => (
          <ul class="items">
            {payments?.map((payment) => (
              <Item
                key={payment.paymentId}
                icon="money"
                tone="warn"
                title={reasonText(payment)}
                text={paymentSummary(payment)}
              >
                <PaymentActions payment={payment} />
              </Item>
            ))}
          </ul>
        )}
      </PagedList>
    </Section>
  );
}

function MoneyToReturn(): JSX.Element | null {
  const { payments } = useLive(() => call("ListPayments", { onlyOwed: true })).data ?? {};
  if (!payments) return null;
  return (
    <Section isPart title={t("Money to return")}>
      <ul class="items">
        {payments.map((payment) => (
          <Item
            key={payment.paymentId}
            icon="money"
            tone="warn"
            title={money(payment.owedAmount, payment.currency)}
            text={[payment.email, payment.payer, payment.operatorReference].filter(Boolean).join(" · ")}
          >
            <MarkReturnedButton payment={payment} />
          </Item>
        ))}
      </ul>
    </Section>
  );
}

function Totals({ totals, lastDay }: { totals: PaymentTotalsResponse; lastDay: string }): JSX.Element {
  const revenue = (prefix: string) =>
    (totals.days ?? []).reduce((sum, each) => sum + (each.day!.startsWith(prefix) ? num(each.amountXaf) : 0), 0);
  const days = Array.from(
    { length: CHART_DAYS },
    (_, back) => new Date(Date.parse(lastDay) - back * DAY_MS).toISOString().slice(0, 10),
  ).reverse();
  const chart = (title: string, sales: RevenueDay[]) => (
    <Chart
      title={title}
      note=""
      points={days.map((each) => [day(`${each}T12:00`), num(sales.find((sold) => sold.day === each)?.sales)])}
      written={(amount) => money(amount, totals.currency)}
    />
  );
  const today = cluster.value.askedAt!.slice(0, 10);
  const isOnlyByTransfer = !totals.mode && totals.hasPlaces;
  return (
    <>
      {totals.mode !== "production" && !isOnlyByTransfer && (
        <p class="note">
          {t(
            totals.mode
              ? "Campay payments are in test mode ({mode}), so they don't count as revenue."
              : "Customers can't buy storage. Add a payment number under “To confirm”, or set up Campay.",
            { mode: totals.mode },
          )}
        </p>
      )}
      <KeyValueList
        class="sums"
        of={[
          [t("Test sales"), totals.testSales && money(totals.testSales, totals.currency)],
          [t("Sales"), money(totals.sales, totals.currency)],
          [t("Refunded"), money(totals.refundedXaf, totals.currency)],
          [t("Revenue"), money(totals.revenueXaf, totals.currency)],
          [t("This month"), lastDay >= today && money(revenue(today.slice(0, 7)), totals.currency)],
          [t("Today"), lastDay >= today && money(revenue(today), totals.currency)],
          [t("Storage sold"), size(totals.bytesSold)],
          [t("Success rate"), totals.payments && formatPercent(totals.successRate)],
          [t("Campay fees"), totals.feesXaf && money(totals.feesXaf, totals.currency)],
          [
            t("Collected by Campay, after fees"),
            totals.collectedXaf && money(totals.collectedXaf, totals.currency),
          ],
          [t("Campay balance"), totals.balanceXaf && money(totals.balanceXaf, totals.currency)],
        ]}
      />
      {totals.otherCurrencies && (
        <p class="hint">
          {t("Amounts in {currencies} aren't included. You can find them under Sales.", {
            currencies: formatList(totals.otherCurrencies),
          })}
        </p>
      )}
      {totals.days && chart(t("Sales by day"), totals.days)}
      {totals.testDays && chart(t("Test sales by day"), totals.testDays)}
    </>
  );
}

export function PaymentTable(
  { payments, byDatePaid }: { payments?: PaymentRecord[]; byDatePaid?: boolean },
): JSX.Element {
  return (
    <Table
      rows={payments}
      id="paymentId"
      columns={[
        [t("Account"), (payment) => payment.email ?? "–"],
        [t("Amount"), (payment) => money(payment.amountXaf, payment.currency), "num"],
        [t("Status"), (payment) => <Badge of={paymentState(payment)} />],
        [t("Date"), (payment) => formatTimestamp(byDatePaid ? payment.completedAt : payment.createdAt)],
        [t("Number"), (payment) => payment.phoneNumber ?? payment.placeName ?? t("Voucher")],
        ["", (payment) => (
          <ActionButton
            class="plain"
            needs="view"
            name={t("Details")}
            run={() => showInfoDialog(t("Details"), <Payment known={payment} />)}
          />
        ), "num"],
      ]}
    />
  );
}
