/** Disable, enable and reopen accounts, and show what follows from each. */
import type { JSX } from "preact";
import { day } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { AccessKeyInfo, UserDetailsResponse, UserInfo } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { confirmAction } from "../../ui/confirmations.tsx";
import { Check, ReasonField } from "../../ui/fields.tsx";
import { userSummary } from "./actions.tsx";
import { type Dependencies, DependencyWarning } from "./dependent_folders.tsx";
import { ClosingWarning, ListWarning } from "./warnings.tsx";

export function disableUser(user: UserInfo, dependencies: Dependencies): Promise<unknown> {
  const advice = t("They'll lose access while the account is disabled.");
  return confirmAction({
    title: t("Disable this account?"),
    warning: (
      <>
        <ClosingWarning user={user} />
        <DependencyWarning of={dependencies} advice={advice} />
      </>
    ),
    lines: [
      userSummary(user),
      t(
        user.closesAt
          ? "The user will be signed out everywhere, and won't be able to sign in to reopen the account."
          : "The user will be signed out everywhere and won't be able to sign in. Their files will be kept.",
      ),
    ],
    fields: (
      <>
        <ReasonField />
        {user.closesAt && <Check name="reopen" label={t("Cancel the deletion and keep the files")} />}
      </>
    ),
    button: t("Disable"),
    isLoss: true,
    submit: ({ reason, reopen }) =>
      call("SetUserDisabled", { user: user.userId, disabled: true, reason, reopen: !!reopen }),
  });
}

export async function enableUser(userId?: string): Promise<unknown> {
  // The page's copy of the details may be from before the account was disabled or reopened.
  const [details, { keys = [] }] = await Promise.all([
    call("GetUserDetails", { userId }),
    call("ListUserKeys", { user: userId }),
  ]);
  const { user = {} } = details;
  const credentials = listCredentials(keys, details);
  return confirmAction({
    title: t("Re-enable this account?"),
    warning: (
      <>
        <ClosingWarning user={user} />
        <DependencyWarning of={details} advice={t("They'll have access again.")} />
      </>
    ),
    lines: [userSummary(user), user.disabledReason],
    fields: credentials.length > 0 && <RevokeCredentialsField credentials={credentials} />,
    button: t("Enable"),
    submit: ({ revoke }) =>
      call("SetUserDisabled", { user: user.userId, disabled: false, revokeCredentials: !!revoke }),
  });
}

function RevokeCredentialsField({ credentials }: { credentials: string[] }): JSX.Element {
  return (
    <>
      <ListWarning
        title={t("The following will work again, including any that an intruder may have added:")}
        lines={credentials}
      />
      <Check name="revoke" label={t("Revoke all (recommended if the account was compromised)")} />
    </>
  );
}

/** Describe each way into an account that needs no sign-in code. */
function listCredentials(keys: AccessKeyInfo[], { passkeys = [], oidcLink }: UserDetailsResponse): string[] {
  const lines = keys.filter((key) => key.state !== "expired").map(({ name = "", forDevice, createdAt }) =>
    t(forDevice ? "App: {name} (added {time})" : "Access key: {name} (added {time})", {
      name,
      time: formatTimestamp(createdAt),
    })
  );
  lines.push(...passkeys.map(({ createdAt }) => t("Passkey (added {time})", { time: formatTimestamp(createdAt) })));
  if (oidcLink) {
    const name = oidcLink.email ?? oidcLink.subject ?? "";
    lines.push(t("Single sign-on: {name} (added {time})", { name, time: formatTimestamp(oidcLink.createdAt) }));
  }
  return lines;
}

export function reopenUser(user: UserInfo): Promise<unknown> {
  return confirmAction({
    title: t("Reopen this account?"),
    lines: [
      userSummary(user),
      t(
        "Its files are scheduled for deletion on {date}. Reopening the account will cancel the deletion and notify the owner, who closed it.",
        {
          date: day(user.closesAt!),
        },
      ),
      t(user.disabledAt ? "The account will stay disabled." : "Its shares, links and access keys will work again."),
    ],
    button: t("Reopen account"),
    submit: () => call("SetUserDisabled", { user: user.userId, reopen: true }),
  });
}
