/** Lists as files for spreadsheets. */

/**
 * `separator`: spreadsheets in French expect a semicolon, and with it a decimal comma.
 * The byte-order mark makes Excel read UTF-8.
 */
export function csvOf<Row>(rows: Row[], columns: (keyof Row & string)[], separator: string): string {
  const titles = columns.map((name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
  const decimalMark = separator === ";" ? "," : ".";
  const written = (value: unknown) =>
    typeof value === "number" ? String(value).replace(".", decimalMark) : cell(String(value ?? ""));
  const lines = [titles, ...rows.map((row) => columns.map((name) => written(row[name])))];
  return "\ufeff" + lines.map((line) => line.join(separator) + "\r\n").join("");
}

/** An apostrophe keeps text from running as a formula, also if the file is split at the other separator. */
export function cell(text: string): string {
  const inert = text.replace(/(^|[,;\t\r\n])(?=[\s"]*[=+\-@])/g, "$1'");
  return /[",;\s]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}
