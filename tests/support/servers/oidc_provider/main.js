/**
 * Run the certified oidc-provider on loopback, for `CertifiedProvider` in ../oidc_providers.py.
 *
 * The argument is a JSON file with the settings. Its users and ID token overrides are read again for each request.
 */
import { Buffer } from "node:buffer";
import { createPrivateKey, sign } from "node:crypto";
import { readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import Provider from "oidc-provider";

const readState = () => JSON.parse(readFileSync(Deno.args[0], "utf8"));
const { issuer, client, key } = readState();

// The built-in sign-in and error pages load fonts from the internet, so they're replaced.
const SIGN_IN_PAGE = `<!doctype html><title>Provider</title><form method="post">
  <label>Username <input name="login"></label> <button>Allow</button> <button name="deny" value="1">Deny</button></form>`;

const provider = new Provider(issuer, {
  clients: [client],
  jwks: { keys: [key] },
  cookies: { keys: ["only for tests"] },
  claims: { email: ["email", "email_verified"], profile: ["name"] },
  pkce: { required: () => true },
  features: { devInteractions: { enabled: false } },
  findAccount: (_context, sub) => ({ accountId: sub, claims: () => ({ sub, ...readState().users[sub] }) }),
  renderError: (context, details) => context.body = details,
});

provider.use(async (context, next) => {
  if (context.path.startsWith("/interaction/")) return await signIn(context);
  await next();
  if (context.body?.id_token) context.body.id_token = overrideClaims(context.body.id_token, readState().overrides);
});

async function signIn(context) {
  if (context.method === "GET") {
    context.type = "html";
    context.body = SIGN_IN_PAGE;
    return;
  }
  const form = new URLSearchParams(await text(context.req));
  const accountId = form.get("login");
  const grant = new provider.Grant({ accountId, clientId: client.client_id });
  grant.addOIDCScope("openid email profile");
  const result = form.has("deny")
    ? { error: "access_denied" }
    : { login: { accountId }, consent: { grantId: await grant.save() } };
  context.status = 303;
  context.redirect(await provider.interactionResult(context.req, context.res, result));
}

/** Change an ID token's claims, and sign it again with the provider's key. */
function overrideClaims(token, overrides) {
  if (!Object.keys(overrides).length) return token;
  const [header, payload] = token.split(".");
  const claims = { ...JSON.parse(Buffer.from(payload, "base64url")), ...overrides };
  const signed = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
  const signature = sign("sha256", Buffer.from(signed), createPrivateKey({ key, format: "jwk" }));
  return `${signed}.${signature.toString("base64url")}`;
}

const { hostname, port } = new URL(issuer);
provider.listen(Number(port), hostname);
