/** Parse and format Cameroonian mobile numbers. The gateway validates them again. */
import type { GetStorageTiersResponse } from "../../lib/rpc_types.ts";

/** Return the nine digits of a phone number in any common format, or "" if it's invalid. */
export function parseLocalNumber(typed: string): string {
  const plain = typed.normalize("NFKC").replace(/[\s()./\p{Pd}\p{Cf}]/gu, "");
  return /^(?:tel:)?(?:\+|00)?(?:237)?(6\d{8})$/.exec(plain)?.[1] ?? "";
}

/** Return a nine-digit number's mobile network, or "", using the gateway's prefixes (such as "67" and "650-654"). */
export function detectProvider(local: string, offer: GetStorageTiersResponse): string {
  const fits = (range: string) => {
    const [first, last = first] = range.split("-");
    const start = local.slice(0, first.length);
    return first <= start && start <= last;
  };
  return offer.mtnPrefixes?.some(fits) ? "mtn_momo" : offer.orangePrefixes?.some(fits) ? "orange_money" : "";
}

/** Format a number as 670 00 00 01, even if some digits are masked. */
export function formatPhoneNumber(number: string): string {
  return number.slice(-9).replace(/(...)(..)(..)(..)/, "$1\u00a0$2\u00a0$3\u00a0$4");
}
