import { deepStrictEqual as equal } from "node:assert";
import { setCacheOwner, watchCacheOwner } from "./offline.ts";
import { browserTest, replaceGlobals } from "./testing/browser.ts";

browserTest("tab reloads when another one changes account, so its open forms can't act for that account", async () => {
  const window = new EventTarget();
  let reloadCount = 0;
  let ownerKey = "";
  const restoreGlobals = replaceGlobals({
    addEventListener: window.addEventListener.bind(window),
    location: { reload: () => reloadCount++ },
    localStorage: { getItem: () => null, setItem: (key: string) => ownerKey = key },
  });
  const changeInOtherTab = (key: string, oldValue: string | null) =>
    window.dispatchEvent(Object.assign(new Event("storage"), { key, oldValue }));
  try {
    await setCacheOwner("ann");
    watchCacheOwner();
    changeInOtherTab("language", "en");
    changeInOtherTab(ownerKey, null);
    equal(reloadCount, 0);
    changeInOtherTab(ownerKey, "ann");
    equal(reloadCount, 1);
  } finally {
    restoreGlobals();
  }
});
