/** Helpers for sign-in links (emailed or created by an admin), and for choosing the page to open after signing in. */
import { NO_MAIL_ENDING, start } from "../../lib/session.ts";

/**
 * Extract the token from a sign-in link's fragment.
 *
 * Anyone can craft a link, so the link doesn't control which page opens.
 */
export function linkIn(fragment: string): string | undefined {
  return /^#[\w-]*\.(\w+)$/.exec(fragment)?.[1];
}

export interface OperatorLink {
  email: string;
  code: string;
}

/** Parse the fragment of an admin's sign-in link. The gateway only accepts the code with its email address. */
export function operatorLinkIn(fragment: string): OperatorLink | undefined {
  const fields = new URLSearchParams(fragment.slice(1));
  const email = fields.get("for");
  const code = fields.get("code");
  return email && code ? { email, code } : undefined;
}

/** Convert user input to an email address. A username maps to an address that can't receive email. */
export function addressOf(typed: string): string {
  const name = typed.trim().toLowerCase();
  return name.includes("@") ? name : name + NO_MAIL_ENDING;
}

/** Return true if codes can't be emailed to this address. */
export function hasNoMail(email = ""): boolean {
  return !!start.hasNoCodes || email.endsWith(NO_MAIL_ENDING);
}

/** Return the current path, including the query and the fragment, which may contain an invitation. */
export function here(): string {
  const { pathname, search, hash } = location;
  return pathname === "/signin" ? "/" : pathname.replace(/^\/+/, "/") + search + hash;
}
