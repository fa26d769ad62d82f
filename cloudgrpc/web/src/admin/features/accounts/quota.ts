/** Read a quota as operators type it. */

// At most two decimals, because 1,500 is a different number in English and in French.
const QUOTA = /^([+-]?)\s*(\d+(?:[.,]\d\d?)?)\s*([KMGT])i?[BO]$/i;

/** Return the bytes of "2 GB" or "1,5 Go", or `before` changed by "+500 MB". Undefined for other text. */
export function quotaOf(text: string, before = 0): number | undefined {
  if (text.trim() === "0") return 0;
  const [, sign, amount, unit] = QUOTA.exec(text.trim()) ?? [];
  if (!unit) return undefined;
  const bytes = Math.round(Number(sign + amount.replace(",", ".")) * 1024 ** " KMGT".indexOf(unit.toUpperCase()));
  const quota = Math.max(0, sign ? before + bytes : bytes);
  return Number.isSafeInteger(quota) ? quota : undefined;
}
