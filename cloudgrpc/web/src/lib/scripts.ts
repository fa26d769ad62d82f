/** Trusted Types URLs for the web app's own workers, as its Content-Security-Policy requires. */

interface Policy {
  createScriptURL(address: string): string;
}

const { trustedTypes } = globalThis as { trustedTypes?: { createPolicy(name: string, rules: Policy): Policy } };
const WORKER_URL_PATTERN = /^\/(sw|static\/(worker|word|sheets|slides))\.js(\?|$)/;

let policy: Policy | undefined;

export function trustedWorkerUrl(address: string): string {
  policy ??= trustedTypes?.createPolicy("workers", {
    createScriptURL: (given) => WORKER_URL_PATTERN.test(given) ? given : "",
  });
  return policy?.createScriptURL(address) ?? address;
}
