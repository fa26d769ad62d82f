/** Exports for sign-in, the account, access keys and storage that the rest of the web app uses. */
export { StorageBanner } from "./storage_banner.tsx";
export { SignInPage, signInWithDialog } from "./signin.tsx";
export { AccountButton } from "./account_button.tsx";
