/** The people whom users have shared with, but who can't sign up until an admin lets them. */
import type { JSX } from "preact";
import { msg, t, translate } from "../../../lib/language.ts";
import type { WaitingPerson } from "../../../lib/rpc_types.ts";
import { NO_EMAIL_SUFFIX } from "../../../lib/session.ts";
import { call } from "../../lib/api.ts";
import { useLive } from "../../lib/live_updates.ts";
import { ActionButton } from "../../ui/confirmations.tsx";
import { Section, Table } from "../../ui/parts.tsx";
import { inviteWaiting } from "./actions.tsx";
import { createSignInLink } from "./sign_in_links.tsx";

const LEFT_OUT_REASONS = {
  revoked: msg("Invitation revoked"),
  removed: msg("Account deleted"),
  blocked_domain: msg("Blocked domain"),
};

export function WaitingPeople({ hasNoCodes }: { hasNoCodes: boolean }): JSX.Element | null {
  const { waiting = [], leftOut = [] } = useLive(() => call("ListInvitations", { withWaiting: true })).data ?? {};
  if (!waiting.length && !leftOut.length) return null;
  // An invitation is no use to someone who can't receive a sign-in code.
  const needsLink = (email: string) => hasNoCodes || email.endsWith(NO_EMAIL_SUFFIX);
  const invitable = waiting.map(({ email = "" }) => email).filter((email) => !needsLink(email));
  const inviteAll = () => inviteWaiting(invitable);
  const renderButton = (email = "") =>
    needsLink(email)
      ? <ActionButton class="plain" needs="own" name={t("Sign-in link")} run={() => createSignInLink({ email })} />
      : <ActionButton class="plain" name={t("Invite")} run={() => inviteWaiting([email])} />;
  return (
    <Section
      isPart
      title={t("Waiting for an invitation")}
      actions={invitable.length > 1 && <ActionButton name={t("Invite all")} run={inviteAll} />}
    >
      <p class="hint">{t("Users have shared files with these people, who can't sign up yet.")}</p>
      <Table
        rows={[...waiting, ...leftOut]}
        id="email"
        columns={[
          [t("Email address"), (person) => <WaitingAddress {...person} />],
          [t("Shared by"), ({ sharedByEmails = [] }) => sharedByEmails.join(", "), "quiet full"],
          ["", ({ email }) => renderButton(email), "num"],
        ]}
      />
    </Section>
  );
}

function WaitingAddress({ email, leftOutReason = "" }: WaitingPerson): JSX.Element {
  const reason = LEFT_OUT_REASONS[leftOutReason as keyof typeof LEFT_OUT_REASONS];
  return (
    <>
      {email}
      {reason && <div class="hint">{t("{reason}. Not included in Invite all.", { reason: translate(reason) })}</div>}
    </>
  );
}
