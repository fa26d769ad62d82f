/** Helpers for sign-in links (emailed or created by an admin), and for choosing the page to open after signing in. */
import { NO_EMAIL_SUFFIX, startupData } from "../../lib/session.ts";

/**
 * Extract the token from a sign-in link's fragment.
 *
 * Anyone can craft a link, so the link doesn't control which page opens.
 */
export function parseLinkToken(fragment: string): string | undefined {
  return /^#[\w-]*\.(\w+)$/.exec(fragment)?.[1];
}

export interface AdminLink {
  email: string;
  code: string;
}

/** Parse the fragment of an admin's sign-in link. The gateway only accepts the code with its email address. */
export function parseAdminLink(fragment: string): AdminLink | undefined {
  const fields = new URLSearchParams(fragment.slice(1));
  const email = fields.get("for");
  const code = fields.get("code");
  return email && code ? { email, code } : undefined;
}

/** Convert user input to an email address. A username maps to an address that can't receive email. */
export function toEmailAddress(typed: string): string {
  const name = typed.trim().toLowerCase();
  return name.includes("@") ? name : name + NO_EMAIL_SUFFIX;
}

/** Return true if codes can't be emailed to this address. */
export function hasNoEmail(email = ""): boolean {
  return !!startupData.hasNoCodes || email.endsWith(NO_EMAIL_SUFFIX);
}

/** Return the current path, including the query and the fragment, which may contain an invitation. */
export function currentPath(): string {
  const { pathname, search, hash } = location;
  return /^\/signin(\/|$)/.test(pathname) ? "/" : pathname.replace(/^\/+/, "/") + search + hash;
}
