/** Lazy-loaded exports for notifications. */
export { NoticesPage, StopMailsPage } from "./notifications.tsx";
export { AskingPage, TermsPage } from "./terms.tsx";
