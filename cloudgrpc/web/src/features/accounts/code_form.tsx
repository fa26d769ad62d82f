/** The field for a mailed code, and asking for a new one. */
import { signal } from "@preact/signals";
import type { JSX, TargetedClipboardEvent } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { errorText } from "../../lib/errors.ts";
import { countdown } from "../../lib/format.ts";
import { FieldError } from "../../ui/parts.tsx";
import { t } from "./words.ts";

/** The gateway sends the next code after this time, unless it says otherwise. */
const RESEND_S = 30;

const PRINTED = "This server sends no mail. The code for {mail} is in its terminal or log.";
const FOR_ACCOUNTS = "Code sent to {mail} if it has an account. New accounts get none for some hours.";

/** What to say about the last code if it was not simply mailed. */
export const codeCaveat = signal<typeof PRINTED | typeof FOR_ACCOUNTS | undefined>(undefined);

export function codeLabel(mail: string): string {
  return t(codeCaveat.value ?? "Code sent to {mail}", { mail });
}

/** Send a code, and return when the next one can be sent. A code that was sent just now still counts. */
export async function sendCode(email: string): Promise<number> {
  const sent = await call("AuthService/SendOTP", { email, acceptRecent: true });
  if (sent.isPrinted) codeCaveat.value = PRINTED;
  else if (!sent.waitS) codeCaveat.value = sent.accountsOnly ? FOR_ACCOUNTS : undefined;
  return Date.now() + (sent.waitS ?? RESEND_S) * 1000;
}

/** Return the proof that the person owns this address. */
export async function verify(email: string, otp: string): Promise<string> {
  return (await call("AuthService/VerifyOTP", { email, otp })).verificationToken ?? "";
}

export function CodeField(
  { label, error, isDone }: { label: string; error?: unknown; isDone?: boolean },
): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (!isDone) input.current?.focus();
    if (error) input.current?.select();
  }, [error, isDone]);
  // The mail's line may be copied as a whole.
  const paste = (event: TargetedClipboardEvent<HTMLInputElement>) => {
    const digits = event.clipboardData?.getData("text").replace(/(\d)[\s-]+(?=\d)/g, "$1").match(/\b\d{6}\b/);
    if (!digits) return;
    event.preventDefault();
    event.currentTarget.value = digits[0];
  };
  return (
    <div class="field">
      <label for="code">{label}</label>
      <input
        ref={input}
        class="input code"
        id="code"
        name="code"
        inputMode="numeric"
        autocomplete="one-time-code"
        maxLength={6}
        pattern="[0-9]{6}"
        title={t("The code has six digits.")}
        required
        readOnly={isDone}
        aria-invalid={!!error}
        aria-describedby="code-error"
        onPaste={paste}
      />
      <FieldError id="code-error" error={error} />
    </div>
  );
}

/** When a new code can be sent, then a button for it. */
export function NewCode({ email, from }: { email: string; from: number }): JSX.Element {
  const [at, setAt] = useState(from);
  const [now, setNow] = useState(Date.now());
  const [said, setSaid] = useState("");
  useEffect(() => {
    const timer = setInterval(() => setNow(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  const again = () =>
    sendCode(email).then((next) => {
      setAt(next);
      setSaid(t("A new code is on its way."));
    }, (error) => setSaid(errorText(error)));
  const left = (at - now) / 1000;
  return (
    <div class="hint">
      <p>
        {left > 0
          ? t("No mail? Look in the spam folder. You can ask for a new code in {time}.", { time: countdown(left) })
          : (
            <>
              {t("No mail? Look in the spam folder.")}{" "}
              <button type="button" class="text-button" onClick={again}>{t("Send a new code")}</button>
            </>
          )}
      </p>
      <p role="status">{said}</p>
    </div>
  );
}
