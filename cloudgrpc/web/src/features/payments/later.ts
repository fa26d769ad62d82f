/** Buying storage, payments and receipts: what loads on demand. */
export { BuyPage } from "./buy.tsx";
export { History, Prices } from "./history.tsx";
export { PaymentPage } from "./payment.tsx";
export { Sources } from "./sources.tsx";
