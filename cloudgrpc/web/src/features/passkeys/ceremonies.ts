/**
 * Create passkeys and sign in with them. WebAuthn JSON is converted by hand because older browsers can't read or write
 * it.
 */
import { signal } from "@preact/signals";
import { call } from "../../lib/api.ts";
import { STAY_SIGNED_IN } from "../../lib/offline.ts";
import { startupData } from "../../lib/session.ts";
import { signalUnknown } from "./signals.ts";

/** "later" means the user declined and will be asked once more after a payment. "" means they haven't been asked. */
type PasskeyChoice = "" | "has" | "later" | "never";

const CHOICE_STORAGE_KEY = "passkey";
export const passkeyChoice = signal((localStorage.getItem(CHOICE_STORAGE_KEY) ?? "") as PasskeyChoice);

export function setPasskeyChoice(next: PasskeyChoice): void {
  localStorage.setItem(CHOICE_STORAGE_KEY, passkeyChoice.value = next);
}

export function canUsePasskeys(): boolean {
  return startupData.passkeyHost === location.hostname && "PublicKeyCredential" in globalThis;
}

export async function addPasskey(): Promise<void> {
  const { options } = await call("AuthService/ListPasskeys", {});
  const publicKey = parseOptions(options);
  const passkey = await navigator.credentials.create({ publicKey }).catch((error) => {
    if (error.name !== "InvalidStateError") throw error; // the device already has a passkey for this account
  });
  if (passkey) await call("AuthService/AddPasskey", { passkey: serialiseCredential(passkey) });
  setPasskeyChoice("has");
}

/** Sign in with a passkey. If `email` is given, only that account is accepted. */
export async function signInWithPasskey(email = ""): Promise<void> {
  const { options } = await call("AuthService/BeginPasskey", {});
  const passkey = await navigator.credentials.get({ publicKey: parseOptions(options) }) as PublicKeyCredential;
  // The user may be using their phone to sign in on someone else's computer.
  const isHere = passkey.authenticatorAttachment !== "cross-platform";
  const staySignedIn = isHere && localStorage.getItem(STAY_SIGNED_IN) !== "no";
  await call("AuthService/Login", { email, passkey: serialiseCredential(passkey), staySignedIn }).catch((error) => {
    if (error.facts?.is_unknown) signalUnknown(passkey.id);
    throw error;
  });
  localStorage.setItem(STAY_SIGNED_IN, staySignedIn ? "yes" : "no");
  if (isHere) setPasskeyChoice("has");
}

function parseOptions(options = ""): PublicKeyCredentialCreationOptions {
  return JSON.parse(
    options,
    (key, value) =>
      key === "challenge" || key === "id" && value !== startupData.passkeyHost
        ? Uint8Array.from(atob(value.replace(/-/g, "+").replace(/_/g, "/")), (letter) => letter.charCodeAt(0))
        : value,
  );
}

function serialiseCredential(credential: Credential): string {
  const { id, type, response: sent } = credential as PublicKeyCredential;
  const response: Record<string, string> = {};
  for (const key in sent) {
    const value: unknown = sent[key as keyof typeof sent];
    if (!(value instanceof ArrayBuffer)) continue;
    response[key] = btoa(String.fromCharCode(...new Uint8Array(value))).replace(/\+/g, "-").replace(/\//g, "_");
  }
  return JSON.stringify({ id, rawId: id, type, response });
}
