/** Exports for sign-in, the account, access keys and storage that the rest of the web app uses. */
export { FullNote } from "./full_note.tsx";
export { signInByDialog, SignInPage } from "./signin.tsx";
