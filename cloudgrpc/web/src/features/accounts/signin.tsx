/**
 * Sign-in and sign-up with a code, link, passkey or identity provider. Shown as a page, or as a dialog when a session
 * has ended.
 */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { ApiError, call, isError } from "../../lib/api.ts";
import { size } from "../../lib/format.ts";
import { language, type Message, msg, t, translate } from "../../lib/language.ts";
import { STAY_SIGNED_IN } from "../../lib/offline.ts";
import { address, navigate } from "../../lib/router.ts";
import {
  account,
  distrustProviderCookie,
  hasNoShop,
  isSignedIn,
  recordSessionEnd,
  signOut,
  startupData,
} from "../../lib/session.ts";
import { Brand, Contact, Terms } from "../../ui/brand.tsx";
import { openDialog } from "../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../ui/forms.ts";
import { LanguageSwitch } from "../../ui/language_switch.tsx";
import { lazyView } from "../../ui/lazy.tsx";
import { Link } from "../../ui/link.tsx";
import { FieldError, Icon } from "../../ui/parts.tsx";
import { rich } from "../../ui/rich_text.tsx";
import { canUsePasskeys, passkeyChoice, PasskeyError, setPasskeyChoice, signInWithPasskey } from "../passkeys/index.ts";
import { CAVEATS, CodeField, CodePrompt, ResendCode } from "./code_form.tsx";
import { clearStep, getStep, saveStep, sendCode, type Step, verifyEmail, withVerification } from "./code_step.ts";
import { addLink, getProviderName, OidcButton, oidcError, recordSignIn, USES_OIDC } from "./oidc.tsx";
import { OidcReturn } from "./oidc_return.tsx";
import { PublicPrices } from "./public_prices.tsx";
import {
  type AdminLink,
  currentPath,
  hasNoEmail,
  parseAdminLink,
  parseLinkToken,
  toEmailAddress,
} from "./sign_in_link.ts";

const SIGN_UP_HINTS: Record<string, Message> = {
  open: msg("No password needed. New here? The same code creates your account, with {free} of free storage."),
  openWithoutShop: msg("No password needed. New here? The same code creates your account, with {free} of storage."),
  invitation: msg("No password needed. To create an account, you need an invitation."),
  domain: msg("No password needed. New here? Use your organisation's email address or the one you were invited with."),
  closed: msg("No password needed. This site isn't accepting new accounts."),
};

function getSignUpHint(): Message {
  const rule = startupData.site?.join ?? "open";
  return SIGN_UP_HINTS[rule === "open" && hasNoShop.value ? "openWithoutShop" : rule];
}

const Help = lazyView<typeof import("../help/later.ts")>("HelpPage");
const TermsText = lazyView<typeof import("../notifications/later.ts")>("TermsPage");
const Unsubscribe = lazyView<typeof import("../notifications/later.ts")>("StopMailsPage");
/** A channel for telling other tabs who has signed in, since an emailed link opens in a new tab. */
const signInChannel = new BroadcastChannel("signed in");

/** The only page that signed-out visitors see, and the target of emailed sign-in links. */
export function SignInPage(): JSX.Element {
  const { place, parts } = address.value;
  const step = getStep("signIn");
  const link = place === "signin" ? parseLinkToken(location.hash) : undefined;
  const given = place === "signin" ? parseAdminLink(location.hash) : undefined;
  const last = useRef({ path: "/", email: "" }).current;
  const isReading = place === "help" || place === "terms";
  if (!isReading) last.path = link || given ? step?.path ?? "/" : currentPath();
  if (step) last.email = step.email;
  useEffect(() => onSignInElsewhere(() => enterApp(last.path)), []);
  return (
    <>
      <div class="band" />
      <main class="single" id="main">
        <div>
          <Brand />
        </div>
        {place === "help"
          ? <Help />
          : place === "terms"
          ? <TermsText />
          : place === "unsubscribe"
          ? <Unsubscribe />
          : place === "signin" && parts[0] === "oidc"
          ? <OidcReturn />
          : given
          ? <AdminLinkStep key={given.code} link={given} />
          : step || link
          ? <VerificationStep key={link} step={step} link={link} />
          : <EmailStep email={last.email} />}
        {place !== "help" && <Contact />}
        <footer class="foot">
          {isReading ? <Link href={last.path}>{t("Sign in")}</Link> : !link && <Link href="/help">{t("Help")}</Link>}
          <Terms />
          <LanguageSwitch />
        </footer>
      </main>
    </>
  );
}

function EmailStep({ email }: { email: string }): JSX.Element {
  const work = useAsyncAction();
  const submit = submitHandler(({ email }) =>
    work.run(() =>
      sendCode({
        purpose: "signIn",
        email: startupData.hasNoCodes ? toEmailAddress(email) : email,
        path: currentPath(),
      })
    )
  );
  const passkey = (
    <PasskeyButton
      done={() => {
        signInChannel.postMessage("");
        enterApp(currentPath());
      }}
    />
  );
  return (
    <>
      <form onSubmit={submit}>
        <h1>{t("Your files, on every phone and computer")}</h1>
        {address.value.place === "join" && (
          <p class="note">{t("Sign in or create an account to join the shared folder.")}</p>
        )}
        {address.value.place === "gift" && <p class="note">{t("Sign in or create an account to accept your gift.")}</p>}
        <WelcomeText />
        {hasPasskey() && passkey}
        <OidcButton />
        {startupData.hasNoCodes && (
          <p class="note">
            {t(
              "Already signed in on another device? Go to Account on that device to get a code. Otherwise, ask the admin for a sign-in link.",
            )}
          </p>
        )}
        <EmailField
          label={t(startupData.hasNoCodes ? "Email address or username" : "Email address")}
          email={email}
          error={work.error}
        />
        <button type="submit" class={`button wide ${hasPasskey() ? "" : "main"}`} aria-disabled={work.isBusy}>
          {t(startupData.hasNoCodes ? "Enter a link or code" : "Send me a code")}
        </button>
        <p class="hint" hidden={startupData.hasNoCodes}>
          {translate(getSignUpHint(), { free: size(startupData.newAccountBytes) })}
        </p>
        {!hasPasskey() && passkey}
      </form>
      <PublicPrices />
    </>
  );
}

function hasPasskey(): boolean {
  return canUsePasskeys() && passkeyChoice.value === "has";
}

function PasskeyButton({ email, done }: { email?: string; done: () => void }): JSX.Element | null {
  const work = useAsyncAction();
  if (!canUsePasskeys()) return null;
  const signIn = () => work.run(() => signInWithPasskey(email).then(done));
  return (
    <>
      <button
        type="button"
        class={`button wide ${hasPasskey() ? "main" : "plain"}`}
        aria-disabled={work.isBusy}
        onClick={signIn}
      >
        <Icon name="key" />
        {t("Use a passkey")}
      </button>
      <PasskeyError error={work.error} />
    </>
  );
}

function EmailField({ label, email, error }: { label: string; email: string; error: unknown }): JSX.Element {
  return (
    <div class="field">
      <label for="mail">{label}</label>
      <input
        class="input"
        id="mail"
        name="email"
        {...(startupData.hasNoCodes ? { type: "text" as const } : { type: "email" as const })}
        autocapitalize="none"
        autocomplete="email"
        inputMode="email"
        required
        defaultValue={email}
        placeholder="aicha@example.org"
        aria-invalid={!!error}
        aria-describedby="mail-error"
      />
      <FieldError id="mail-error" error={error} />
    </div>
  );
}

/**
 * Ask for the code or, if the user followed a link, for their email address.
 *
 * Links don't contain the address: see the gateway's `sign_in_link`.
 */
function VerificationStep({ step, link }: { step: Step | undefined; link: string | undefined }): JSX.Element {
  const work = useAsyncAction();
  const oidcToken = link ? undefined : step?.oidcToken;
  const isProved = !!(oidcToken ?? step?.proofs?.[step.email]);
  // At "/", return to the page that was saved when the code was sent. Sign-in links open at "/", and so does an
  // installed app after the phone has closed it.
  const path = (currentPath() === "/" ? step?.path : undefined) ?? currentPath();
  const submit = submitHandler(({ email = step?.email ?? "", code, name, stays, version }) =>
    work.run(async () => {
      const asked: Step = { ...step, purpose: "signIn", email, path };
      const verificationToken = oidcToken ? "" : await verifyEmail(asked, link ? { linkToken: link } : { otp: code });
      const request = { email, verificationToken, oidcToken: oidcToken ?? "", staySignedIn: stays === "on" };
      localStorage.setItem(STAY_SIGNED_IN, request.staySignedIn ? "yes" : "no");
      const tokenToLink = step?.email === email.trim().toLowerCase() ? step.oidcTokenToLink : undefined;
      const newAccount = { ...request, fullName: name, oidcToken: tokenToLink ?? request.oidcToken };
      try {
        await withVerification<unknown>(
          step?.isNew ? call("AuthService/Enroll", newAccount) : call("AuthService/Login", request),
        );
      } catch (error) {
        if (isError(error, "oidc_failed")) {
          oidcError.value = error;
          clearStep();
          return navigate(path, { replace: true });
        }
        if (!isError(error, "account_unknown")) throw error;
        return saveStep({ ...asked, proofs: { [email]: verificationToken }, isNew: true });
      }
      // on failure, a banner asks again
      if (version) await call("AuthService/AcceptTerms", { version }).catch(() => {});
      if (hasPasskey()) setPasskeyChoice(""); // the passkey wasn't used, so offer a new one
      if (tokenToLink && !step?.isNew) await addLink(tokenToLink);
      recordSignIn(!!(oidcToken || tokenToLink));
      signInChannel.postMessage(email.trim().toLowerCase());
      enterApp(path);
    })
  );
  const change = () => {
    if (step?.identity) distrustProviderCookie();
    clearStep();
  };
  const { error } = work;
  return (
    <form onSubmit={submit}>
      <h1>{t(link || isProved ? "Sign in" : "Enter your code")}</h1>
      {link && account.value && (
        <div class="note">
          <p>{t("You're signed in as {mail}.", { mail: account.value.email ?? "" })}</p>
          <a class="button" href={path}>{t("Continue")}</a>
        </div>
      )}
      {step?.identity && (step.oidcTokenToLink || step.isNew) && (
        <div class="note">
          <p>
            {rich(
              msg("The {provider} account {identity} will be able to open your files. Only continue if it's yours."),
              {
                provider: getProviderName(),
                identity: <b dir="auto">{step.identity}</b>,
              },
            )}
          </p>
        </div>
      )}
      {step && (!link || isProved) && (
        <p>
          {isProved
            ? <b>{step.email}</b>
            : rich(step.caveat ? CAVEATS[step.caveat] : msg("We sent a 6-digit code to {mail}."), {
              mail: <b>{step.email}</b>,
            })} <button type="button" class="text-button" onClick={change}>{t("Change")}</button>
        </p>
      )}
      {!isProved && !link && <CodeField label={t("Code")} error={error} step={step} />}
      {!isProved && link && (
        <>
          <p>{t("This link only works with the email address it was sent to. Never enter someone else's address.")}</p>
          <EmailField label={t("Your email address")} email={step?.email ?? ""} error={error} />
        </>
      )}
      {step?.isNew && <NameField name={step.fullName ?? ""} error={error} />}
      {step?.isNew && startupData.termsVersion && (
        <label class="check">
          <input type="checkbox" name="version" value={startupData.termsVersion} required />
          <span>
            {/* Translators: The link “Terms and privacy” follows. */}
            {t("I accept:")} <Terms />
          </span>
        </label>
      )}
      <StaySignedInField email={step?.email} />
      {isProved && !step?.isNew && <FieldError id="signin-error" error={error} />}
      <button type="submit" class="button main wide" aria-disabled={work.isBusy}>{t("Open my files")}</button>
      {!isProved && (link
        ? !account.value && <a class="hint" href={path}>{t("Sign in with a code")}</a>
        : step && <ResendCode step={step} />)}
    </form>
  );
}

/** Sign in with an admin's link. Only the button uses it up, so a messaging app's link preview doesn't. */
function AdminLinkStep({ link: { email, code } }: { link: AdminLink }): JSX.Element {
  const work = useAsyncAction();
  const submit = submitHandler(({ stays }) =>
    work.run(async () => {
      const step = getStep("signIn");
      const path = step?.path ?? "/";
      const verificationToken = await verifyEmail({ ...step, purpose: "signIn", email, path }, { otp: code });
      localStorage.setItem(STAY_SIGNED_IN, stays ? "yes" : "no");
      await withVerification(call("AuthService/Login", { email, verificationToken, staySignedIn: !!stays }));
      signInChannel.postMessage(email);
      enterApp(path);
    })
  );
  return (
    <form onSubmit={submit}>
      <h1>{t("Sign in")}</h1>
      {account.value && (
        <div class="note">
          <p>{t("You're signed in as {mail}.", { mail: account.value.email ?? "" })}</p>
          <a class="button" href="/">{t("Continue")}</a>
        </div>
      )}
      <p>
        {rich(msg("This one-time link signs you in as {mail}. Only continue if this is your account."), {
          mail: <b>{email}</b>,
        })}
      </p>
      <StaySignedInField email={email} />
      <FieldError id="signin-error" error={work.error} />
      <button type="submit" class="button main wide" aria-disabled={work.isBusy}>{t("Open my files")}</button>
    </form>
  );
}

function StaySignedInField({ email }: { email: string | undefined }): JSX.Element {
  return (
    <label class="check">
      <input type="checkbox" name="stays" defaultChecked={localStorage.getItem(STAY_SIGNED_IN) !== "no"} />
      {t(hasNoEmail(email) ? "Stay signed in on this device for a year" : "Stay signed in on this device for 30 days")}
    </label>
  );
}

/** Open the web app at `path`, replacing the sign-in link's entry in the tab's history. */
function enterApp(path: string): void {
  clearStep();
  if (isSignedIn.value) return location.replace(path); // clear the previous account's state
  navigate(path, { replace: true });
  isSignedIn.value = true;
}

/** Call `run` when another tab signs in. Return a function that removes the listener. */
function onSignInElsewhere(run: (email: string) => unknown): () => void {
  const listener = ({ data }: MessageEvent) => run(data);
  signInChannel.addEventListener("message", listener);
  return () => signInChannel.removeEventListener("message", listener);
}

function NameField({ name, error }: { name: string; error: unknown }): JSX.Element {
  useEffect(() => document.getElementById("name")?.focus(), []);
  return (
    <div class="field">
      <label for="name">{t("Your name")}</label>
      <input
        class="input"
        id="name"
        name="name"
        autocomplete="name"
        maxLength={100}
        required
        defaultValue={name}
        aria-invalid={!!error}
        aria-describedby="name-hint name-error"
      />
      <p class="hint" id="name-hint">
        {t("There's no account for this email address yet. We'll only ask for your name once.")}
      </p>
      <FieldError id="name-error" error={error} />
    </div>
  );
}

/** Ask the user to sign in again in a dialog. Throws if they close it or the previous account is unknown. */
export async function signInWithDialog(): Promise<void> {
  recordSessionEnd();
  const email = account.value?.email;
  const isDone = email && await openDialog<boolean>((close) => <SignInAgainDialog email={email} close={close} />);
  if (isDone) return;
  if (!email) isSignedIn.value = false;
  throw new ApiError("session_ended", "You are not signed in, or your session has ended.");
}

function SignInAgainDialog({ email, close }: { email: string; close: (isDone: boolean) => void }): JSX.Element {
  const work = useAsyncAction();
  const kept = getStep("signIn");
  const step = kept?.email === email ? kept : undefined;
  const done = () => {
    clearStep();
    close(true);
  };
  useEffect(() => onSignInElsewhere((other) => other === email && done()), []);
  const send = () => work.run(() => sendCode({ purpose: "signIn", email, path: currentPath() }));
  // Whoever is holding the device may not be the account's owner, so they can't discard the owner's files.
  const leave = () => signOut({ keepsUnsavedWork: true });
  const usesOidc = !!getProviderName() && !!localStorage.getItem(USES_OIDC);
  const needsNoCode = (hasPasskey() || usesOidc) && !step;
  useEffect(() => {
    if (needsNoCode) return;
    // Wait until the tab is visible, so that a forgotten tab doesn't send emails.
    const begin = () => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", begin);
      send();
    };
    document.addEventListener("visibilitychange", begin);
    begin();
    return () => document.removeEventListener("visibilitychange", begin);
  }, []);
  const submit = submitHandler(({ code }) =>
    work.run(async () => {
      const staySignedIn = localStorage.getItem(STAY_SIGNED_IN) !== "no";
      const verificationToken = await verifyEmail(step ?? { purpose: "signIn", email }, { otp: code });
      await withVerification(call("AuthService/Login", { email, verificationToken, staySignedIn }));
      if (hasPasskey()) setPasskeyChoice("");
      done();
    })
  );
  return (
    <form class="sign-in-again" onSubmit={submit}>
      <header>
        <h2>{t("Sign in again to continue")}</h2>
      </header>
      <div class="body">
        <p>{t("You've been signed out. Nothing has been lost, and your uploads will resume after you sign in.")}</p>
        {needsNoCode
          ? <FieldError id="code-error" error={work.error} />
          : <CodePrompt email={email} step={step} error={work.error} />}
        <OidcButton />
        <PasskeyButton email={email} done={done} />
        <Contact />
      </div>
      <footer>
        <button type="button" class="button" onClick={leave}>{t("Sign out")}</button>
        {needsNoCode
          ? <button key="send" type="button" class="button" onClick={send}>{t("Send me a code")}</button>
          : <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Continue")}</button>}
      </footer>
    </form>
  );
}

function WelcomeText(): JSX.Element | null {
  const text = startupData.site?.textTranslations?.[language.value] ?? startupData.site?.text;
  return text ? <p class="welcome" dir="auto">{text}</p> : null;
}
