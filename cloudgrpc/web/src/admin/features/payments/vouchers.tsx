/** Create, print, list and revoke vouchers. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { lasting, money, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { askBeforeLeaving } from "../../../lib/leaving.ts";
import type { VoucherInfo } from "../../../lib/rpc_types.ts";
import { siteName } from "../../../ui/brand.tsx";
import { call, num } from "../../lib/api.ts";
import { dated, tierLine } from "../../lib/texts.ts";
import { Check, Field, Select } from "../../ui/fields.tsx";
import { Badge, Paged, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton, question } from "../../ui/questions.tsx";
import { saveCsv } from "./downloads.ts";

/** The gateway doesn't store voucher codes, so keep them here even while the admin visits other pages. */
const created = signal<VoucherInfo[]>([]);
askBeforeLeaving(() => created.value.length > 0);

export function VouchersPage(): JSX.Element {
  if (created.value.length) return <Codes vouchers={created.value} />;
  return (
    <Titled title={t("Vouchers")} actions={<ActionButton class="main" name={t("Create vouchers")} run={create} />}>
      <Paged read={(pageToken) => call("ListVouchers", { pageToken })}>
        {({ vouchers }) => (
          <Table
            rows={vouchers}
            id="voucherId"
            columns={[
              [t("Voucher"), (voucher) => <span class="mono">{voucher.voucherId}</span>],
              [t("Storage"), worth],
              [t("Amount"), (voucher) => voucher.amountXaf ? money(voucher.amountXaf, voucher.currency) : t("gift")],
              [t("Status"), (voucher) => <Badge of={voucher.paymentId ? [t("redeemed"), "ok"] : [t("unused"), ""]} />],
              [t("Date"), (voucher) => dated(voucher.createdAt)],
              [t("Note"), (voucher) => <bdi>{voucher.note}</bdi>],
              ["", (voucher) =>
                !voucher.paymentId && (
                  <ActionButton
                    class="plain"
                    name={t("Revoke")}
                    run={() => revoke(voucher)}
                  />
                ), "num"],
            ]}
          />
        )}
      </Paged>
    </Titled>
  );
}

function worth({ storageBytes, days }: VoucherInfo): string {
  return `${size(storageBytes)} · ${lasting(days)}`;
}

async function create(): Promise<void> {
  const { tiers = [], currency } = (await call("GetSite", {})).settings ?? {};
  const options = Object.fromEntries(tiers.map((tier) => [tier.tierId!, tierLine(tier, currency)]));
  question({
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
      const { vouchers = [] } = await call("CreateVouchers", { tierId, count: num(count), note, isGift: !!isGift });
      created.value = vouchers;
    },
  });
}

function revoke(voucher: VoucherInfo): void {
  question({
    title: t("Revoke voucher {id}?", { id: voucher.voucherId }),
    lines: [worth(voucher), t("The voucher code will stop working.")],
    button: t("Revoke"),
    isLoss: true,
    submit: () => call("RevokeVoucher", { voucherId: voucher.voucherId }),
  });
}

function Codes({ vouchers }: { vouchers: VoucherInfo[] }): JSX.Element {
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
    question({
      title: t("Have you printed or saved the codes?"),
      lines: [t("You won't be able to see them again.")],
      button: t("Hide codes"),
      isLoss: true,
      submit: () => Promise.resolve(created.value = []),
    });
  return (
    <div class="stack codes">
      <Titled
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
      </Titled>
      <ul class="slips">
        {vouchers.map((voucher) => (
          <li key={voucher.voucherId}>
            <b>{siteName} · {worth(voucher)}</b>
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
