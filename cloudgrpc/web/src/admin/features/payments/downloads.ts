/** Download lists as CSV files. */
import { paginate } from "../../../lib/api.ts";
import { language } from "../../../lib/language.ts";
import type { ListPaymentsRequest, PaymentRecord } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { saveFile } from "../../lib/save_file.ts";
import { toCsv } from "./csv.ts";

const PAYMENT_COLUMNS: (keyof PaymentRecord)[] = [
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
  "receiptNumber",
  "quantity",
  "days",
  "validFrom",
  "validUntil",
  "feeXaf",
  "operatorReference",
  "amount",
  "currency",
  "placeName",
  "placeNumber",
  "isGift",
];

export function saveCsv<Row>(stem: string, rows: Row[], columns: (keyof Row & string)[]): void {
  const hasDecimalComma = (0.5).toLocaleString(language.value).includes(",");
  saveFile(new Blob([toCsv(rows, columns, hasDecimalComma ? ";" : ",")], { type: "text/csv" }), stem, "csv");
}

export async function downloadPayments(filter: ListPaymentsRequest): Promise<void> {
  const all = [];
  for await (const page of paginate((pageToken) => call("ListPayments", { ...filter, pageToken, pageSize: 1000 }))) {
    all.push(...page.payments ?? []);
  }
  saveCsv("payments", all, PAYMENT_COLUMNS);
}
