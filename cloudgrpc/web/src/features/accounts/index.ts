/** Signing in, the account, its access keys and its storage: what the rest of the page uses. */
export { FullNote } from "./full_note.tsx";
export { signInByDialog, SignInPage } from "./signin.tsx";
