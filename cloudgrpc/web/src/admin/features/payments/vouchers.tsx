/** Create, print, list and revoke vouchers. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { money, planLength, size } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { askBeforeLeaving } from "../../../lib/unload_warning.ts";
import type { VoucherInfo } from "../../../lib/rpc_types.ts";
import { siteName } from "../../../ui/brand.tsx";
import { call, num } from "../../lib/api.ts";
import { formatTier, formatTimestamp } from "../../lib/texts.ts";
import { Check, Field, Filters, Select } from "../../ui/fields.tsx";
import { Badge, PagedList, Section, Table } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { saveCsv } from "./downloads.ts";

/** The gateway doesn't store voucher codes, so keep them here even while the admin visits other pages. */
const newVouchers = signal<VoucherInfo[]>([]);
/** The capacity that was missing for all unused vouchers when the new ones were created. */
const shortfallBytes = signal(0);
askBeforeLeaving(() => newVouchers.value.length > 0);

export function VouchersPage(): JSX.Element {
  const [search, setSearch] = useState("");
  if (newVouchers.value.length) return <VoucherCodes vouchers={newVouchers.value} />;
  return (
    <Section
      title={t("Vouchers")}
      actions={<ActionButton class="main" name={t("Create vouchers")} run={createVouchers} />}
    >
      <Filters apply={(fields) => setSearch(fields.search)}>
        <Field
          label={t("Search by ID, code, note or plan")}
          name="search"
          type="search"
          defaultValue={search}
          maxLength={200}
        />
      </Filters>
      <PagedList filter={search} read={(pageToken) => call("ListVouchers", { search, pageToken })}>
        {({ vouchers }) => (
          <Table
            rows={vouchers}
            id="voucherId"
            columns={[
              [t("Voucher"), (voucher) => <span class="mono">{voucher.voucherId}</span>],
              [t("Storage"), voucherValue],
              [t("Amount"), (voucher) => voucher.amountXaf ? money(voucher.amountXaf, voucher.currency) : t("gift")],
              [t("Status"), (voucher) => <Badge of={voucher.paymentId ? [t("redeemed"), "ok"] : [t("unused"), ""]} />],
              [t("Date"), (voucher) => formatTimestamp(voucher.createdAt)],
              [t("Note"), (voucher) => <bdi>{voucher.note}</bdi>],
              ["", (voucher) => <RevokeButtons voucher={voucher} />, "num"],
            ]}
          />
        )}
      </PagedList>
    </Section>
  );
}

function voucherValue({ storageBytes, days }: VoucherInfo): string {
  return `${size(storageBytes)} · ${planLength(days)}`;
}

async function createVouchers(): Promise<void> {
  const { tiers = [], currency } = (await call("GetSite", {})).settings ?? {};
  const options = Object.fromEntries(tiers.map((tier) => [tier.tierId!, formatTier(tier, currency)]));
  confirmAction({
    title: t("Create vouchers"),
    fields: (
      <>
        <Select label={t("Value")} name="tierId" options={options} first={tiers[0]?.tierId ?? ""} />
        <Field label={t("Quantity")} name="count" type="number" min="1" max="500" defaultValue="1" required />
        <Field label={t("Note")} name="note" maxLength={200} />
        <Check label={t("Mark as gifts (not counted as revenue)")} name="isGift" />
      </>
    ),
    button: t("Create vouchers"),
    submit: async ({ tierId, count, note, isGift }) => {
      const reply = await call("CreateVouchers", { tierId, count: num(count), note, isGift: !!isGift });
      shortfallBytes.value = num(reply.shortfallBytes);
      newVouchers.value = reply.vouchers ?? [];
    },
  });
}

function RevokeButtons({ voucher }: { voucher: VoucherInfo }): JSX.Element {
  const otherUnused = num(voucher.unusedInBatch) - (voucher.paymentId ? 0 : 1);
  return (
    <span class="buttons">
      {!voucher.paymentId && <ActionButton class="plain" name={t("Revoke")} run={() => revokeVoucher(voucher)} />}
      {otherUnused > 0 && <ActionButton class="plain" name={t("Revoke batch")} run={() => revokeBatch(voucher)} />}
    </span>
  );
}

function revokeBatch(voucher: VoucherInfo): void {
  confirmAction({
    title: t(plural("Revoke {n} unused voucher?", "Revoke {n} unused vouchers?"), { n: num(voucher.unusedInBatch) }),
    lines: [
      [voucherValue(voucher), formatTimestamp(voucher.createdAt), voucher.note].filter(Boolean).join(" · "),
      t("All the unused codes in this batch will stop working, including any that have been sold."),
    ],
    button: t("Revoke batch"),
    isLoss: true,
    submit: () => call("RevokeVoucher", { voucherId: voucher.voucherId, wholeBatch: true }),
  });
}

function revokeVoucher(voucher: VoucherInfo): void {
  confirmAction({
    title: t("Revoke voucher {id}?", { id: voucher.voucherId }),
    lines: [voucherValue(voucher), t("The voucher code will stop working.")],
    button: t("Revoke"),
    isLoss: true,
    submit: () => call("RevokeVoucher", { voucherId: voucher.voucherId }),
  });
}

function VoucherCodes({ vouchers }: { vouchers: VoucherInfo[] }): JSX.Element {
  const save = () =>
    saveCsv("vouchers", vouchers, [
      "code",
      "voucherId",
      "tierName",
      "storageBytes",
      "days",
      "amountXaf",
      "note",
      "amount",
      "currency",
    ]);
  const close = () =>
    confirmAction({
      title: t("Have you printed or saved the codes?"),
      lines: [t("You won't be able to see them again.")],
      button: t("Hide codes"),
      isLoss: true,
      submit: () => Promise.resolve(newVouchers.value = []),
    });
  return (
    <div class="stack codes">
      <Section
        title={t("Vouchers")}
        actions={
          <>
            <ActionButton class="main" name={t("Print")} run={() => print()} />
            <ActionButton name={t("Download as CSV")} run={save} />
            <ActionButton name={t("Close")} run={close} />
          </>
        }
      >
        <p class="note warn">{t("Print or save the codes now.")} {t("You won't be able to see them again.")}</p>
        {shortfallBytes.value > 0 && (
          <p class="note bad">
            {t(
              "Your unused vouchers need {size} more storage than you have left to sell. Sold vouchers can always be redeemed, so add a node before you sell them.",
              { size: size(shortfallBytes.value) },
            )}
          </p>
        )}
      </Section>
      <ul class="slips">
        {vouchers.map((voucher) => (
          <li key={voucher.voucherId}>
            <b>{siteName} · {voucherValue(voucher)}</b>
            <code>{voucher.code}</code>
            <span>{t("Go to {address} and select “I have a voucher”.", { address: `${location.host}/storage` })}</span>
            <span class="quiet">
              {voucher.amountXaf && `${money(voucher.amountXaf, voucher.currency)} · `}
              {voucher.voucherId}
            </span>
          </li>
        ))}
      </ul>
    </div>
  );
}
