/** Create a single-use sign-in link or QR code for someone, without sending an email. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { isError } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import type { MakeSignInLinkResponse, UserInfo } from "../../../lib/rpc_types.ts";
import { loadQrEncoder, QrCode, type Squares } from "../../../ui/qr_code.tsx";
import { call } from "../../lib/api.ts";
import { formatTimestamp } from "../../lib/texts.ts";
import { Copyable, Field } from "../../ui/fields.tsx";
import { confirmAction, showInfoDialog } from "../../ui/confirmations.tsx";

/** If `user` is omitted, the dialog asks who the link is for. A `user` without an ID has no account yet. */
export function createSignInLink(user?: UserInfo): Promise<unknown> {
  return confirmAction({
    title: t("Sign-in link"),
    lines: [
      user?.userId ? describeExistingAccount(user.name, user.email) : user?.email,
      !user?.userId && t("If the account doesn't exist, it will be created."),
      describeLink(),
    ],
    fields: !user && (
      <>
        <Field label={t("Email address or username (for example, lea)")} name="email" required />
        <Field label={t("Name (optional)")} name="fullName" />
      </>
    ),
    button: t("Create link"),
    submit: async ({ email = user?.email, fullName }) => {
      const existing = user?.userId ? undefined : await findAccount(email);
      // The gateway rejects another person's name, so there's nothing to confirm in that case.
      const mayMatch = !fullName || !fullName.trim().localeCompare(existing?.name ?? "", "en", { sensitivity: "base" });
      return existing && mayMatch ? () => confirmExistingAccount(existing) : makeLink(email, fullName);
    },
  });
}

async function findAccount(userId?: string): Promise<UserInfo | undefined> {
  try {
    return (await call("GetUserDetails", { userId })).user;
  } catch (error) {
    if (isError(error, "user_unknown")) return undefined;
    throw error;
  }
}

function confirmExistingAccount(user: UserInfo): Promise<unknown> {
  return confirmAction({
    title: t("This account already exists"),
    lines: [
      describeExistingAccount(user.name, user.email),
      t("If the link is for someone else, cancel and enter a different email address or username."),
      describeLink(),
    ],
    button: t("Create link for this account"),
    submit: () => makeLink(user.email),
  });
}

/** Create the link, and return a function that shows it. */
async function makeLink(email?: string, fullName?: string): Promise<() => void> {
  const { qrPath } = await loadQrEncoder();
  const link = await call("MakeSignInLink", { email, fullName });
  return () => showInfoDialog(t("Sign-in link"), <SignInLinkDetails link={link} squaresOf={qrPath} />);
}

function describeLink(): string {
  return t(
    "This link works once and replaces any previous sign-in link. The account owner will see that you created it.",
  );
}

function describeExistingAccount(name = "", email = ""): string {
  return t("This link gives access to the existing account for {name} ({email}), including all its files.", {
    name,
    email,
  });
}

function SignInLinkDetails(
  { link, squaresOf }: { link: MakeSignInLinkResponse; squaresOf: (text: string) => Squares },
): JSX.Element {
  const urls = [link.url!, ...link.otherUrls ?? []];
  // Default to the origin that the admin is using, because the recipient is probably in the same place.
  const [url, setUrl] = useState(urls.find((each) => new URL(each).origin === location.origin) ?? urls[0]);
  return (
    <>
      <p>
        <b>
          {link.isNewAccount
            ? t("A new account was created for {name} ({email}).", { name: link.fullName!, email: link.email! })
            : describeExistingAccount(link.fullName, link.email)}
        </b>
      </p>
      <p>
        {t("Share this link only with {mail}. Expires: {time}", {
          mail: link.email!,
          time: formatTimestamp(link.expiresAt),
        })}
      </p>
      {urls.length > 1 && urls.map((each) => (
        <label key={each} class="check">
          <input type="radio" name="url" checked={each === url} onChange={() => setUrl(each)} />
          {new URL(each).origin}
        </label>
      ))}
      <QrCode squares={squaresOf(url)} label={t("QR code")} />
      <Copyable key={url} text={url} button={t("Copy link")} />
      <p>
        {t("If asked for a code, enter:")} <code>{link.code}</code>
      </p>
    </>
  );
}
