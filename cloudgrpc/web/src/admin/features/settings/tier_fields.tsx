/** The fields of the Prices dialog. The whole list is submitted as JSON, in the field `tiers`. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { currencyName } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { TierSetting } from "../../../lib/rpc_types.ts";
import { ActionButton } from "../../ui/confirmations.tsx";
import { Field } from "../../ui/fields.tsx";
import { AmountField } from "../payments/index.ts";
import { withTierIds } from "./tier_ids.ts";

/** The gateway's limit. */
const MAX_TIERS = 50;

export function TierFields({ first, currency }: { first: TierSetting[]; currency: string | undefined }): JSX.Element {
  // An amount field keeps its own text, so a row's key must survive the removal of an earlier row.
  const [rows, setRows] = useState(first.map((tier, key) => ({ key, tier })));
  const nextKey = useRef(first.length);
  const update = (key: number, change: TierSetting) =>
    setRows((last) => last.map((row) => row.key === key ? { key, tier: { ...row.tier, ...change } } : row));
  const tiers = rows.map(({ tier }) => ({ ...tier, priceXaf: tier.price ?? 0, days: tier.days || 0 }));
  return (
    <>
      <input type="hidden" name="tiers" value={JSON.stringify(withTierIds(tiers, first))} />
      {rows.map(({ key, tier }) => (
        <TierRow
          key={key}
          tier={tier}
          currency={currency}
          update={(change) => update(key, change)}
          remove={() => setRows(rows.filter((row) => row.key !== key))}
        />
      ))}
      <p class="hint">
        {t("Customers see 30 days as a month and 365 days as a year. Existing purchases won't change.")}
      </p>
      {rows.length < MAX_TIERS && (
        <ActionButton
          name={t("Add")}
          run={() => setRows([...rows, { key: nextKey.current++, tier: {} }])}
        />
      )}
    </>
  );
}

/** The limits repeat the gateway's, so that the browser can point to the field that's wrong. */
function TierRow({ tier, currency, update, remove }: {
  tier: TierSetting;
  currency: string | undefined;
  update: (change: TierSetting) => void;
  remove: () => void;
}): JSX.Element {
  // Numbers are kept as strings, exactly as typed, which protobuf's JSON format accepts.
  const bindField = (name: keyof TierSetting) => ({
    value: tier[name] || "",
    onInput: ({ currentTarget }: { currentTarget: HTMLInputElement }) => update({ [name]: currentTarget.value }),
  });
  const digitsOnly = { inputMode: "numeric", title: t("Use digits only.") } as const;
  return (
    <fieldset class="tier-fields">
      <Field label={t("Name")} maxLength={40} required {...bindField("name")} />
      <AmountField
        label={t("Price ({currency})", { currency: currencyName(currency) })}
        name="price"
        currency={currency}
        first={tier.price?.toString()}
        changed={(price) => update({ price })}
      />
      <Field
        label={t("Storage (MB)")}
        pattern="[1-9][0-9]{0,8}|1000000000"
        required
        {...digitsOnly}
        {...bindField("storageMb")}
      />
      <Field label={t("Days")} type="number" min="0" max="3660" placeholder={t("forever")} {...bindField("days")} />
      <Field label={t("Description")} maxLength={200} {...bindField("description")} />
      <ActionButton class="plain" name={t("Remove")} run={remove} />
    </fieldset>
  );
}
