/** The input for an emailed code, and the button that resends the email. */
import type { JSX, TargetedClipboardEvent } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { errorText } from "../../lib/errors.ts";
import { countdown } from "../../lib/format.ts";
import { msg, t, translate } from "../../lib/language.ts";
import { FieldError } from "../../ui/parts.tsx";
import { sendCode, type Step } from "./code_step.ts";

export const CAVEATS = {
  printed: msg("This server doesn't send email. You'll find the code for {mail} in the server's terminal or log."),
  forAccounts: msg(
    "If there's an account for {mail}, we've sent a code to that address. We've paused sending codes for new accounts for a few hours.",
  ),
  noMail: msg("Ask the admin for a sign-in link for {mail}, then paste the link or enter its code here."),
  pairing: msg("Enter the code from your other device, or paste the admin's sign-in link for {mail}."),
} as const;

function isWithoutEmail(step: Step | undefined): boolean {
  return step?.caveat === "noMail" || step?.caveat === "pairing";
}

/** The body of a dialog that asks for a code. `step` is undefined until the code has been sent. */
export function CodePrompt(
  { email, step, error }: { email: string; step: Step | undefined; error: unknown },
): JSX.Element {
  return (
    <>
      <CodeField
        label={translate(step?.caveat ? CAVEATS[step.caveat] : msg("Code sent to {mail}"), { mail: email })}
        error={error}
        step={step}
      />
      {step && <ResendCode step={step} />}
    </>
  );
}

export function CodeField(
  { label, error, step }: { label: string; error?: unknown; step?: Step | undefined },
): JSX.Element {
  const hasLetters = isWithoutEmail(step);
  const format = hasLetters ? { class: "input", autocomplete: "off", autocapitalize: "none" as const } : {
    class: "input code",
    inputMode: "numeric",
    autocomplete: "one-time-code",
    maxLength: 6,
    pattern: "[0-9]{6}",
    title: t("Enter the 6-digit code."),
  };
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    input.current?.focus();
    if (error) input.current?.select();
  }, [error]);
  // The user may have copied the whole line from the email, so extract the code.
  const paste = (event: TargetedClipboardEvent<HTMLInputElement>) => {
    const digits = event.clipboardData?.getData("text").replace(/(\d)[\s-]+(?=\d)/g, "$1").match(/\b\d{6}\b/);
    if (!digits || hasLetters) return;
    event.preventDefault();
    event.currentTarget.value = digits[0];
  };
  return (
    <div class="field">
      <label for="code">{label}</label>
      <input
        ref={input}
        id="code"
        name="code"
        {...format}
        required
        aria-invalid={!!error}
        aria-describedby="code-error"
        onPaste={paste}
      />
      <FieldError id="code-error" error={error} />
    </div>
  );
}

/** A countdown until the email can be resent, followed by a resend button. */
export function ResendCode({ step }: { step: Step }): JSX.Element | null {
  const [now, setNow] = useState(Date.now());
  const [said, setSaid] = useState("");
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  if (isWithoutEmail(step)) return null;
  const resend = () =>
    sendCode(step).then(
      () => setSaid(isPrinted ? "" : t("A new email is on its way.")),
      (error) => setSaid(errorText(error)),
    );
  const left = ((step.nextAt ?? 0) - now) / 1000;
  const isPrinted = step.caveat === "printed";
  if (isPrinted && left > 0) return null;
  return (
    <div class="hint">
      <p>
        {left > 0
          ? t("Didn't get the email? Check your spam folder. You can resend it in {time}.", { time: countdown(left) })
          : (
            <>
              {!isPrinted && t("Didn't get the email? Check your spam folder.")}{" "}
              <button type="button" class="text-button" onClick={resend}>
                {t(isPrinted ? "Get a new code" : "Resend email")}
              </button>
            </>
          )}
      </p>
      <p role="status">{said}</p>
    </div>
  );
}
