/** Signing in, the account, its access keys and its storage: what loads on demand. */
export { AccountPage } from "./account/account.tsx";
export { ClosedPage } from "./closed.tsx";
export { ConnectPage } from "./connect/connect.tsx";
export { StoragePage } from "./storage/storage.tsx";
