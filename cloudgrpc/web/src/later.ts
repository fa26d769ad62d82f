/** The bundle later.js: what a first visit does not need. Only lazy.tsx loads it. */
export { AccountPage } from "./account/account.tsx";
export { StoragePage } from "./account/storage.tsx";
export { BuyPage } from "./payments/buy.tsx";
export { PaymentPage } from "./payments/payment.tsx";
export { address } from "./router.tsx";
export { SharedPage } from "./shared.tsx";
export { share } from "./sharing/dialog.tsx";
export { TrashPage } from "./trash.tsx";
