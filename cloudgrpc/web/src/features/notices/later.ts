/** Notices: what loads on demand. */
export { NoticesPage, StopMailsPage } from "./notices.tsx";
export { AskingPage, TermsPage } from "./terms.tsx";
