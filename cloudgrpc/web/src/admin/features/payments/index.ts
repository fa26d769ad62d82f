/** Payments: what the rest of the console uses. */
export { PaymentsPage, PaymentTable } from "./page.tsx";
