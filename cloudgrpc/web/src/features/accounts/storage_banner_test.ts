import { deepStrictEqual as equal, match } from "node:assert";
import { offer, storage } from "../../lib/session.ts";
import { browserTest } from "../../lib/testing/browser.ts";
import { getStorageWarning } from "./storage_banner.tsx";

const MB = 2 ** 20;

browserTest("expiry banner offers no renewal if a paid period follows, and says what will be left", () => {
  const plan = { isEnding: true, until: "2030-01-15T12:00:00Z", nextQuotaBytes: `${20 * MB}` };
  storage.value = { keptBytes: MB, quotaBytes: 100 * MB } as typeof storage.value;
  offer.value = { plan };
  equal(getStorageWarning()?.isRenewable, true);
  offer.value = { plan: { ...plan, isRenewalPaid: true } };
  equal(getStorageWarning()?.isRenewable, false);
  match(getStorageWarning()!.text, /drop to 20\sMB/);
});
