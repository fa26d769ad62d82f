/** Format lists as CSV for spreadsheets. */

/**
 * French spreadsheets expect a semicolon as the `separator`, along with a decimal comma.
 *
 * The byte-order mark makes Excel read the file as UTF-8.
 */
export function toCsv<Row>(rows: Row[], columns: (keyof Row & string)[], separator: string): string {
  const titles = columns.map((name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
  const decimalMark = separator === ";" ? "," : ".";
  const formatCell = (value: unknown) =>
    typeof value === "number" ? String(value).replace(".", decimalMark) : escapeCell(String(value ?? ""));
  const lines = [titles, ...rows.map((row) => columns.map((name) => formatCell(row[name])))];
  return "\ufeff" + lines.map((line) => line.join(separator) + "\r\n").join("");
}

/** Insert an apostrophe to stop text from being run as a formula, even if the file is split on the other separator. */
export function escapeCell(text: string): string {
  const inert = text.replace(/(^|[,;\t\r\n])(?=[\s"]*[=+\-@])/g, "$1'");
  return /[",;\s]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}
