/** Mobile numbers of Cameroon, as people type and read them. The gateway checks them again. */
import type { GetStorageTiersResponse } from "../../lib/rpc_types.ts";

/** Return the nine digits of a number in any usual notation, or "" if it is none. */
export function localNumber(typed: string): string {
  const plain = typed.normalize("NFKC").replace(/[\s()./\p{Pd}\p{Cf}]/gu, "");
  return /^(?:tel:)?(?:\+|00)?(?:237)?(6\d{8})$/.exec(plain)?.[1] ?? "";
}

/** Return the operator of nine digits by the gateway's prefixes, such as "67" and "650-654", or "". */
export function providerOf(local: string, offer: GetStorageTiersResponse): string {
  const fits = (range: string) => {
    const [first, last = first] = range.split("-");
    const start = local.slice(0, first.length);
    return first <= start && start <= last;
  };
  return offer.mtnPrefixes?.some(fits) ? "mtn_momo" : offer.orangePrefixes?.some(fits) ? "orange_money" : "";
}

/** 670 00 00 01, also with hidden digits. */
export function grouped(number: string): string {
  return number.slice(-9).replace(/(...)(..)(..)(..)/, "$1\u00a0$2\u00a0$3\u00a0$4");
}
