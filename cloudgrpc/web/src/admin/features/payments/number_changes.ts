/** Save a change to one payment number without undoing changes made on another device. */
import { ApiError } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import type { PaymentPlace } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";

const FIELDS = ["name", "number", "holder", "instruction"] as const;

/** Replace `old` with `entered`. Omit `old` to add a number, or `entered` to remove one. */
export async function saveNumber(old?: PaymentPlace, entered?: PaymentPlace): Promise<void> {
  const { places = [] } = await call("GetPaymentPlaces", {});
  const index = old ? places.findIndex((each) => FIELDS.every((field) => each[field] === old[field])) : places.length;
  if (index < 0) {
    throw new ApiError(
      "number_changed",
      t("This payment number has been changed elsewhere. Check it, then try again."),
    );
  }
  places.splice(index, 1, ...entered ? [entered] : []);
  await call("SetPaymentPlaces", { places });
}
