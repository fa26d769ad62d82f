/**
 * Create passkeys and sign in with them. WebAuthn JSON is converted by hand because older browsers can't read or write
 * it.
 */
import { signal } from "@preact/signals";
import { call } from "../../lib/api.ts";
import { STAYS } from "../../lib/offline.ts";
import { start } from "../../lib/session.ts";
import { signalUnknown } from "./signals.ts";

/** "later" means the user declined and will be asked once more after a payment. "" means they haven't been asked. */
type Choice = "" | "has" | "later" | "never";

const CHOICE = "passkey";
export const choice = signal((localStorage.getItem(CHOICE) ?? "") as Choice);

export function choose(next: Choice): void {
  localStorage.setItem(CHOICE, choice.value = next);
}

export function canUsePasskeys(): boolean {
  return start.passkeyHost === location.hostname && "PublicKeyCredential" in globalThis;
}

export async function addPasskey(): Promise<void> {
  const { options } = await call("AuthService/ListPasskeys", {});
  const publicKey = withBytes(options);
  const passkey = await navigator.credentials.create({ publicKey }).catch((error) => {
    if (error.name !== "InvalidStateError") throw error; // the device already has a passkey for this account
  });
  if (passkey) await call("AuthService/AddPasskey", { passkey: asJson(passkey) });
  choose("has");
}

/** Sign in with a passkey. If `email` is given, only that account is accepted. */
export async function signInByPasskey(email = ""): Promise<void> {
  const { options } = await call("AuthService/BeginPasskey", {});
  const passkey = await navigator.credentials.get({ publicKey: withBytes(options) }) as PublicKeyCredential;
  // The user may be using their phone to sign in on someone else's computer.
  const isHere = passkey.authenticatorAttachment !== "cross-platform";
  const staySignedIn = isHere && localStorage.getItem(STAYS) !== "no";
  await call("AuthService/Login", { email, passkey: asJson(passkey), staySignedIn }).catch((error) => {
    if (error.facts?.is_unknown) signalUnknown(passkey.id);
    throw error;
  });
  localStorage.setItem(STAYS, staySignedIn ? "yes" : "no");
  if (isHere) choose("has");
}

function withBytes(options = ""): PublicKeyCredentialCreationOptions {
  return JSON.parse(
    options,
    (key, value) =>
      key === "challenge" || key === "id" && value !== start.passkeyHost
        ? Uint8Array.from(atob(value.replace(/-/g, "+").replace(/_/g, "/")), (letter) => letter.charCodeAt(0))
        : value,
  );
}

function asJson(credential: Credential): string {
  const { id, type, response: sent } = credential as PublicKeyCredential;
  const response: Record<string, string> = {};
  for (const key in sent) {
    const value: unknown = sent[key as keyof typeof sent];
    if (!(value instanceof ArrayBuffer)) continue;
    response[key] = btoa(String.fromCharCode(...new Uint8Array(value))).replace(/\+/g, "-").replace(/\//g, "_");
  }
  return JSON.stringify({ id, rawId: id, type, response });
}
