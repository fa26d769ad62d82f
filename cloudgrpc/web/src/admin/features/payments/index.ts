/** Public exports of the payments feature. */
export { PaymentsPage, PaymentTable } from "./page.tsx";
export { SalesPage } from "./sales.tsx";
export { VouchersPage } from "./vouchers.tsx";
export { ClaimsPage } from "./claims.tsx";
export { AmountField } from "./amount_field.tsx";
