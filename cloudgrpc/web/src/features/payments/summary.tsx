/** The order summary shown before paying: the item, the quantity, and the start and end dates. */
import type { JSX } from "preact";
import { day, money, size } from "../../lib/format.ts";
import { msg, plural, t, translate } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { navigate } from "../../lib/router.ts";
import type { GetStorageTiersResponse as Offer } from "../../lib/rpc_types.ts";
import { serverNow } from "../../lib/session.ts";
import { Link } from "../../ui/link.tsx";
import { IconButton } from "../../ui/parts.tsx";
import { fetchRecentPayments } from "./calls.ts";
import { type Choice, forecastPeriod, maxQuantity } from "./tier_selection.ts";
import { describeStorage, isBuyingGift, pathToBuy, pathToTiers } from "./parts.tsx";

export function OrderSummary({ choice, offer }: { choice: Choice; offer: Offer }): JSX.Element {
  const { tier, quantity } = choice;
  const change = (by: number) => navigate(pathToBuy(tier.tierId!, quantity + by), { replace: true });
  return (
    <div class="stack near">
      <dl class="facts total">
        <dt>
          {describeStorage(choice)} · <Link href={pathToTiers()}>{t("Change")}</Link>
        </dt>
        <dd class="num">
          <b>{money(choice.priceXaf, choice.tier.currency)}</b>
        </dd>
        <dt class="small">{quantity} × {size(tier.storageBytes)}</dt>
        <dd class="num">
          <IconButton icon="minus" name={t("Less storage")} disabled={quantity < 2} onClick={() => change(-1)} />
          <IconButton
            icon="plus"
            name={t("More storage")}
            disabled={quantity >= maxQuantity(tier)}
            onClick={() => change(1)}
          />
        </dd>
      </dl>
      {isBuyingGift() && (
        <p class="small">
          <b>{t("This is a gift.")}</b> {t("The plan starts when the recipient accepts the gift.")}
        </p>
      )}
      {choice.days > 0 && !isBuyingGift() && <Period choice={choice} offer={offer} />}
    </div>
  );
}

function Period({ choice, offer }: { choice: Choice; offer: Offer }): JSX.Element {
  const isCredited = forecastPeriod(choice, offer, [], serverNow()).replaced.length > 0;
  const payments = useLoaded(() => isCredited ? fetchRecentPayments() : Promise.resolve([]), isCredited).data;
  const { begins, from, until, creditedDays } = forecastPeriod(choice, offer, payments ?? [], serverNow());
  const facts = { from: day(from), until: day(until), size: size(offer.plan?.storageBytes), n: creditedDays };
  const sentences = {
    "now": isCredited
      ? msg("This plan will replace your current {size} plan immediately and last until {until}.")
      : msg("This plan will start as soon as you pay and last until {until}."),
    "at the end": msg("This will extend your current plan until {until}."),
    "after a larger one": msg(
      "This plan will start on {from}, when your larger plan expires. It will last until {until}.",
    ),
  } as const;
  return (
    <p class="small" role="status">
      {translate(sentences[begins], facts)} {creditedDays > 0 &&
        t(
          plural(
            "This includes {n} extra day as credit for the time left on your current plan.",
            "This includes {n} extra days as credit for the time left on your current plan.",
          ),
          facts,
        )}
      {isCredited && !payments && t("The time left on your current plan will be credited as extra days.")}
    </p>
  );
}
