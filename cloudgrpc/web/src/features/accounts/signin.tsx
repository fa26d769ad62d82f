/** Sign-in and enrolment by a mailed code: as a page, and as a dialog when a session ends in the middle. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ApiError, call } from "../../lib/api.ts";
import { size } from "../../lib/format.ts";
import { STAYS } from "../../lib/offline.ts";
import { account, isSignedIn, signOut, start } from "../../lib/session.ts";
import { Brand, Terms } from "../../ui/brand.tsx";
import { openDialog } from "../../ui/dialogs.tsx";
import { submitted, useWork } from "../../ui/forms.ts";
import { LanguageSwitch } from "../../ui/language_switch.tsx";
import { FieldError, Filled } from "../../ui/parts.tsx";
import { codeCaveat, CodeField, codeLabel, NewCode, sendCode, verify } from "./code_form.tsx";
import { PublicPrices } from "./public_prices.tsx";
import { type Sentence, t } from "./words.ts";

const WHO_JOINS: Record<string, Sentence> = {
  open: "No password. New here? The same code opens your account, with {free} free.",
  invitation: "No password. New accounts need an invitation.",
  domain: "No password. New here? Use the address of your organization, or the one that was invited.",
  closed: "No password. This drive takes no new accounts.",
};

export function SignInPage(): JSX.Element {
  const [sent, setSent] = useState<{ email: string; nextAt: number } | undefined>(undefined);
  const [email, setEmail] = useState("");
  return (
    <>
      <div class="band" />
      <main class="single" id="main">
        <div>
          <Brand />
        </div>
        {sent ? <CodeStep {...sent} back={() => setSent(undefined)} /> : (
          <MailStep
            email={email}
            next={(address, nextAt) => {
              setEmail(address);
              setSent({ email: address, nextAt });
            }}
          />
        )}
        {!sent && <PublicPrices />}
        <footer class="foot">
          <Terms />
          <LanguageSwitch />
        </footer>
      </main>
    </>
  );
}

function MailStep({ email, next }: { email: string; next: (email: string, nextAt: number) => void }): JSX.Element {
  const work = useWork();
  const submit = submitted(({ email }) => work.run(async () => next(email, await sendCode(email))));
  return (
    <form onSubmit={submit}>
      <h1>{t("Your files, on every phone and computer")}</h1>
      {start.site?.text && <p class="welcome" dir="auto">{start.site.text}</p>}
      <div class="field">
        <label for="mail">{t("E-mail address")}</label>
        <input
          class="input"
          id="mail"
          name="email"
          type="email"
          autocomplete="email"
          inputMode="email"
          required
          defaultValue={email}
          placeholder="aicha@example.cm"
          aria-invalid={!!work.error}
          aria-describedby="mail-error"
        />
        <FieldError id="mail-error" error={work.error} />
      </div>
      <button type="submit" class="button main wide" aria-disabled={work.isBusy}>{t("Send me a code")}</button>
      <p class="hint">
        {t(WHO_JOINS[start.site?.join ?? "open"], { free: size(start.newAccountBytes) })}
      </p>
    </form>
  );
}

function CodeStep({ email, nextAt, back }: { email: string; nextAt: number; back: () => void }): JSX.Element {
  const work = useWork();
  const [proof, setProof] = useState("");
  const [isNew, setNew] = useState(false);
  const submit = submitted(({ code, name, stays }) =>
    work.run(async () => {
      const verificationToken = proof || await verify(email, code);
      const staySignedIn = stays === "on";
      setProof(verificationToken);
      localStorage.setItem(STAYS, staySignedIn ? "yes" : "no");
      if (isNew) await call("AuthService/Enroll", { email, fullName: name, verificationToken, staySignedIn });
      else if (!await signIn(email, verificationToken, staySignedIn)) return setNew(true);
      isSignedIn.value = true;
    })
  );
  const { error } = work;
  const where = t(codeCaveat.value ?? "We sent six digits to {mail}.");
  return (
    <form onSubmit={submit}>
      <h1>{t("Enter the code")}</h1>
      <p>
        <Filled sentence={where} place="{mail}">
          <b>{email}</b>
        </Filled>{" "}
        <button type="button" class="text-button" onClick={back}>{t("Change")}</button>
      </p>
      <CodeField label={t("Code")} isDone={!!proof} error={proof ? undefined : error} />
      {isNew && <NameField error={error} />}
      <label class="check">
        <input type="checkbox" name="stays" defaultChecked={localStorage.getItem(STAYS) !== "no"} />
        {t("Stay signed in on this device for 30 days")}
      </label>
      {proof && !isNew && <FieldError id="signin-error" error={error} />}
      <button type="submit" class="button main wide" aria-disabled={work.isBusy}>{t("Open my files")}</button>
      {!proof && <NewCode email={email} from={nextAt} />}
    </form>
  );
}

function NameField({ error }: { error: unknown }): JSX.Element {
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
        aria-invalid={!!error}
        aria-describedby="name-hint name-error"
      />
      <p class="hint" id="name-hint">{t("Asked once, as this address is new here.")}</p>
      <FieldError id="name-error" error={error} />
    </div>
  );
}

/** Let the person sign in again over the page. Fails if they close the dialog, or if nobody knows who they were. */
export async function signInByDialog(): Promise<void> {
  const email = account.value?.email;
  const isDone = email && await openDialog<boolean>((close) => <AgainDialog email={email} close={close} />);
  if (isDone) return;
  if (!email) isSignedIn.value = false;
  throw new ApiError("session_ended", "You are not signed in, or your session has ended.");
}

function AgainDialog({ email, close }: { email: string; close: (isDone: boolean) => void }): JSX.Element {
  const work = useWork();
  const [nextAt, setNextAt] = useState(0);
  useEffect(() => {
    // Not before somebody looks: a forgotten tab must not send mails.
    const begin = () => {
      if (document.hidden) return;
      document.removeEventListener("visibilitychange", begin);
      work.run(async () => setNextAt(await sendCode(email)));
    };
    document.addEventListener("visibilitychange", begin);
    begin();
    return () => document.removeEventListener("visibilitychange", begin);
  }, []);
  const submit = submitted(({ code }) =>
    work.run(async () => {
      const staySignedIn = localStorage.getItem(STAYS) !== "no";
      await call("AuthService/Login", { email, verificationToken: await verify(email, code), staySignedIn });
      close(true);
    })
  );
  return (
    <form onSubmit={submit}>
      <header>
        <h2>{t("Sign in again to continue")}</h2>
      </header>
      <div class="body">
        <p>{t("Your session has ended. Nothing is lost: your uploads resume afterwards.")}</p>
        <CodeField label={codeLabel(email)} error={work.error} />
        {nextAt > 0 && <NewCode email={email} from={nextAt} />}
      </div>
      <footer>
        <button type="button" class="button" onClick={signOut}>{t("Sign out")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Continue")}</button>
      </footer>
    </form>
  );
}

/** Return whether the account exists. If not, the same proof can create it. */
async function signIn(email: string, verificationToken: string, staySignedIn: boolean): Promise<boolean> {
  try {
    await call("AuthService/Login", { email, verificationToken, staySignedIn });
    return true;
  } catch (error) {
    if (error instanceof ApiError && error.code === "account_unknown") return false;
    throw error;
  }
}
