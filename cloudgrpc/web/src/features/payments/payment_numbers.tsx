/** The second step of a purchase by transfer: choosing one of the admin's payment numbers. */
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import { navigate } from "../../lib/router.ts";
import type { GetStorageTiersResponse as Offer, PaymentPlace } from "../../lib/rpc_types.ts";
import { useAsyncAction } from "../../ui/forms.ts";
import { callOnce } from "./calls.ts";
import type { Choice } from "./tier_selection.ts";
import { isBuyingGift } from "./parts.tsx";
import { rejectionText } from "./texts.ts";

/**
 * Show a button for each payment number. `reload` fetches the offer again, because a rejected order may mean that the
 * offer has changed.
 *
 * Placing the order moves no money, and retrying returns the same order, so a lost response needs no special handling.
 */
export function PaymentNumbers(
  { offer, choice, reload }: { offer: Offer; choice: Choice; reload: () => unknown },
): JSX.Element {
  const work = useAsyncAction();
  const order = async ({ placeId }: PaymentPlace) => {
    const { tierId, currency } = choice.tier;
    const request = { tierId, currency, placeId, quantity: choice.quantity, expectedAmountXaf: choice.priceXaf };
    try {
      const { paymentId } = await callOnce("PaymentService/InitiatePayment", {
        ...request,
        provider: "transfer",
        isGift: isBuyingGift(),
      });
      navigate(`/payment/${paymentId}`, { replace: true });
    } catch (error) {
      reload();
      throw error;
    }
  };
  const isOnlyWay = !offer.hasCampay && offer.places?.length === 1;
  return (
    <div class="stack near">
      {offer.places?.map((place) => (
        <button
          key={place.placeId}
          type="button"
          class={isOnlyWay ? "button main wide" : "button wide"}
          aria-disabled={work.isBusy}
          onClick={() => work.run(() => order(place))}
        >
          {t("Pay with {name}", { name: place.name ?? "" })}
        </button>
      ))}
      {!!work.error && <p class="error" role="alert">{rejectionText(work.error)}</p>}
    </div>
  );
}
