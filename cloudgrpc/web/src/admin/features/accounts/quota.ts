/** Parse quotas entered by admins. */

// Allow at most two decimal places, because "1,500" means different numbers in English and French.
const QUOTA_PATTERN = /^([+-]?)\s*(\d+(?:[.,]\d\d?)?)\s*([KMGT])i?[BO]$/i;

/**
 * Convert a size such as "2 GB" or "1,5 Go" to bytes, or apply a change such as "+500 MB" to `before`. Return undefined
 * for any other text.
 */
export function parseQuota(text: string, before = 0): number | undefined {
  if (text.trim() === "0") return 0;
  const [, sign, amount, unit] = QUOTA_PATTERN.exec(text.trim()) ?? [];
  if (!unit) return undefined;
  const bytes = Math.round(Number(sign + amount.replace(",", ".")) * 1024 ** " KMGT".indexOf(unit.toUpperCase()));
  const quota = Math.max(0, sign ? before + bytes : bytes);
  return Number.isSafeInteger(quota) ? quota : undefined;
}
