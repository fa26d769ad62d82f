import { deepStrictEqual as equal, match } from "node:assert";
import { startupData } from "../../../lib/session.ts";
import { browserTest } from "../../../lib/testing/browser.ts";
import { describeSignUpRule } from "./newcomers.ts";

function describe(server: object): string {
  const { site, hasNoCodes, oidc } = startupData;
  Object.assign(startupData, server);
  const text = describeSignUpRule("address");
  Object.assign(startupData, { site, hasNoCodes, oidc });
  return text;
}

browserTest("Share panel says what new users need on each kind of server", () => {
  equal(describe({ site: { join: "open" } }), "");
  match(describe({ site: { join: "invitation" } }), /need an invitation/);
  match(describe({ site: { join: "domain" } }), /email address from your organisation/);
  match(describe({ site: { join: "closed" } }), /new accounts/);
  match(describe({ site: { join: "open" }, hasNoCodes: true }), /sign-in link/);
  equal(describe({ site: { join: "open" }, hasNoCodes: true, oidc: { name: "School", url: "/" } }), "");
});
