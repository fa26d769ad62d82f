/** The second step of a purchase by transfer: choose one of the operator's numbers. */
import type { JSX } from "preact";
import { t } from "../../lib/language.ts";
import { go } from "../../lib/router.ts";
import type { GetStorageTiersResponse as Offer, PaymentPlace } from "../../lib/rpc_types.ts";
import { useWork } from "../../ui/forms.ts";
import { callOnce } from "./calls.ts";
import type { Choice } from "./choices.ts";
import { isBuyingGift } from "./parts.tsx";
import { refusalText } from "./texts.ts";

/**
 * Offer a button for each place to pay. `reload` reads the offer again, because a refusal may mean that it has changed.
 *
 * The order moves no money, and repeating it returns the same order. So a lost answer needs no care.
 */
export function Places(
  { offer, choice, reload }: { offer: Offer; choice: Choice; reload: () => unknown },
): JSX.Element {
  const work = useWork();
  const order = async ({ placeId }: PaymentPlace) => {
    const { tierId, currency } = choice.tier;
    const request = { tierId, currency, placeId, quantity: choice.quantity, expectedAmountXaf: choice.priceXaf };
    try {
      const { paymentId } = await callOnce("PaymentService/InitiatePayment", {
        ...request,
        provider: "transfer",
        isGift: isBuyingGift(),
      });
      go(`/payment/${paymentId}`, { replace: true });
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
      {!!work.error && <p class="error" role="alert">{refusalText(work.error)}</p>}
    </div>
  );
}
