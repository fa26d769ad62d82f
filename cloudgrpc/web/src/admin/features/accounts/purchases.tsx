/** What a customer has paid for and would lose with their account. */
import type { JSX } from "preact";
import { day, planLength, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { UserDetailsResponse } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";

export function PurchasesWarning({ of }: { of: UserDetailsResponse }): JSX.Element | null {
  const { paidSources = [], unredeemedGifts = [] } = of;
  const lines = [
    ...paidSources.map(({ tierName, storageBytes, validUntil }) => {
      const validity = validUntil ? t("until {until}", { until: day(validUntil) }) : planLength(0);
      return `${tierName} · ${size(storageBytes)} · ${validity}`;
    }),
    ...unredeemedGifts.map(({ purchase, hasCode }) =>
      t(
        hasCode
          ? "Unredeemed gift of {size}: its code will keep working"
          : "Unredeemed gift of {size}: it has no code yet, so it will be lost",
        { size: size(purchase?.storageBytes) },
      )
    ),
  ];
  if (!lines.length) return null;
  return (
    <div class="note warn">
      <Icon name="warning" />
      <div class="stack near">
        <b>{t("These purchases won't be refunded automatically:")}</b>
        <ul>{lines.map((line, index) => <li key={index}>{line}</li>)}</ul>
      </div>
    </div>
  );
}
