/** Storage prices for visitors to the sign-in page. Renders nothing if the site doesn't sell storage. */
import { Fragment, type JSX } from "preact";
import { call } from "../../lib/api.ts";
import { money, planLength, size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";

export function PublicPrices(): JSX.Element | null {
  const { data } = useLoaded(() => call("PaymentService/GetStorageTiers", {}));
  if (!data?.mode || !data.tiers?.length) return null;
  return (
    <details>
      <summary>{t("Prices for extra storage")}</summary>
      <dl class="facts">
        {data.tiers.map((tier) => (
          <Fragment key={tier.tierId}>
            <dt>{size(tier.storageBytes)}</dt>
            <dd>{money(tier.priceXaf, tier.currency)} · {planLength(tier.days)}</dd>
          </Fragment>
        ))}
      </dl>
    </details>
  );
}
