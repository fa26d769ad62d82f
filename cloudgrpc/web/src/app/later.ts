/** The bundle later.js: what a first visit does not need. Only lazy.tsx loads it. */
export { AccountPage } from "../features/accounts/account/account.tsx";
export { StoragePage } from "../features/accounts/storage/storage.tsx";
export { BuyPage } from "../features/payments/buy.tsx";
export { PaymentPage } from "../features/payments/payment.tsx";
export { address } from "../lib/router.tsx";
export { SharedPage } from "../features/links/views/shared.tsx";
export { share } from "../features/links/views/dialog.tsx";
export { TrashPage } from "../features/files/trash/trash.tsx";
