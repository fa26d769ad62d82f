/** What a customer has paid for and would lose with their account. */
import type { JSX } from "preact";
import { day, planLength, size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { UserDetailsResponse } from "../../../lib/rpc_types.ts";
import { ListWarning } from "./warnings.tsx";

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
  return <ListWarning title={t("These purchases won't be refunded automatically:")} lines={lines} />;
}
