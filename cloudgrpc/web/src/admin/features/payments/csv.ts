/** Payments as a file for spreadsheets. */
import type { PaymentRecord } from "../../../lib/rpc_types.ts";

const COLUMNS: (keyof PaymentRecord)[] = [
  "paymentId",
  "createdAt",
  "completedAt",
  "email",
  "tierName",
  "storageBytes",
  "amountXaf",
  "status",
  "isUnclear",
  "provider",
  "phoneNumber",
  "transactionRef",
  "mode",
  "refundedAt",
  "refundReason",
  "attention",
];

/** `separator`: spreadsheets in French expect a semicolon. The byte-order mark makes Excel read UTF-8. */
export function csvOf(payments: PaymentRecord[], separator: string): string {
  const titles = COLUMNS.map((name) => name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`));
  const rows = payments.map((payment) => COLUMNS.map((name) => cell(String(payment[name] ?? ""))));
  return "\ufeff" + [titles, ...rows].map((row) => row.join(separator) + "\r\n").join("");
}

/** An apostrophe keeps text from running as a formula, also if the file is split at the other separator. */
export function cell(text: string): string {
  const inert = text.replace(/(^|[,;\t\r\n])(?=[\s"]*[=+\-@])/g, "$1'");
  return /[",;\s]/.test(inert) ? `"${inert.replaceAll('"', '""')}"` : inert;
}
