/** Parse an amount of money typed by the user. The gateway's `amounts.typed` follows the same rules. */

/**
 * A whole number, either without separators or in groups of three digits. In India, all groups but the last have two.
 */
const WHOLE_NUMBER = /^(\d+|[1-9]\d{0,2}([ ',.])(\d{2,3}\2)*\d{3})$/;

/**
 * Parse an amount, or return undefined if it's invalid or ambiguous.
 *
 * For example, "2.000" is 2000 in francs, but could be 2 or 2000 in cedis.
 */
export function parseAmount(text: string, currency = "XAF"): number | undefined {
  const digits = text.trim().replace(/\s/g, " ").replace(/’/g, "'");
  const format = new Intl.NumberFormat("en", { style: "currency", currency: currency || "XAF" });
  const decimals = format.resolvedOptions().maximumFractionDigits ?? 0;
  const withDot = parseWithDecimalMark(digits, ".");
  const withComma = parseWithDecimalMark(digits, ",");
  if (withDot !== undefined && withComma !== undefined && withDot !== withComma) {
    if (decimals >= 3) return Math.min(withDot, withComma);
    return decimals && digits.includes(".") ? undefined : Math.max(withDot, withComma);
  }
  const value = withDot ?? withComma;
  return value !== undefined && Number(value.toFixed(decimals)) === value ? value : undefined;
}

function parseWithDecimalMark(digits: string, decimalMark: string): number | undefined {
  const [whole, fraction = "0", ...rest] = digits.split(decimalMark);
  if (rest.length || !WHOLE_NUMBER.test(whole) || !/^\d+$/.test(fraction)) return undefined;
  return Number(`${whole.replace(/\D/g, "")}.${fraction}`);
}
