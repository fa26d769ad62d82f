/** Find the payment number that an order was placed with. */
import type { PaymentPlace, PaymentRecord } from "../../lib/rpc_types.ts";

/** The admin may have renamed the number or changed its spacing since. Return nothing if it's no longer in use. */
export function findOrderedNumber(places: PaymentPlace[], payment: PaymentRecord): PaymentPlace | undefined {
  const same = places.filter(({ number }) => number?.replaceAll(" ", "") === payment.placeNumber?.replaceAll(" ", ""));
  return same.find(({ name }) => name === payment.placeName) ?? same[0];
}
