/** Lazy-loaded exports for notifications. */
export { NoticesPage, StopMailsPage } from "./notices.tsx";
export { AskingPage, TermsPage } from "./terms.tsx";
