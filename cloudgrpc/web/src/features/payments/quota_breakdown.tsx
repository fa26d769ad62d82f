/** The quota breakdown on the storage page: where each part comes from and when it expires. */
import type { JSX } from "preact";
import { day, planLength, size } from "../../lib/format.ts";
import { t } from "../../lib/language.ts";
import type { StorageSource } from "../../lib/rpc_types.ts";
import { isSelling, offer } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";

export function Sources(): JSX.Element | null {
  const { sources = [], plan, quotaBytes, paidBytes } = offer.value ?? {};
  if (!sources.some(({ paymentId }) => paymentId)) return null;
  const running = sources.find(({ validUntil }) => validUntil);
  const describeValidity = (source: StorageSource) => {
    if (!source.validUntil) return planLength(0);
    if (plan?.isExtended && source === running) {
      return t("extended while we confirm your renewal (until {until} at the latest)", {
        until: day(source.validUntil),
      });
    }
    const days = { from: day(source.validFrom!), until: day(source.validUntil) };
    return t(source === running ? "until {until}" : "from {from} to {until}", days);
  };
  return (
    <section>
      <h2>{t("Your current storage")}</h2>
      {Number(quotaBytes ?? 0) < Number(paidBytes ?? 0) && (
        <p class="note warn">
          {t("The admin has limited your storage to {quota}, although you paid for {paid}.", {
            quota: size(quotaBytes),
            paid: size(paidBytes),
          })}
        </p>
      )}
      <ul class="quota-sources">
        {sources.map((source) => (
          <li key={`${source.paymentId} ${source.validFrom}`}>
            {source.paymentId
              ? <Link href={`/payment/${source.paymentId}/receipt`}>{source.tierName}</Link>
              : <span>{t("Included with your account")}</span>}
            <b class="num">{size(source.storageBytes)}</b>
            <span class="hint">{describeValidity(source)}</span>
          </li>
        ))}
      </ul>
      {isSelling.value && plan?.until && !plan.isEnding && !plan.isRenewalPaid && (
        <div class="buttons">
          <Link class="button" href="/buy?renew=1">{t("Renew {plan}", { plan: plan.tierName })}</Link>
        </div>
      )}
    </section>
  );
}
