import { deepStrictEqual } from "node:assert";
import { translateCoded } from "./catalogue.ts";
import { deployment } from "./commands.ts";
import { language, translations } from "./language.ts";

// This module is built by scripts/page.py.
const french = await import(`../../static/messages-fr-console.js`);

function frenchHint(installation: string, code: string, facts: object): string | undefined {
  translations.value = { fr: french.default };
  language.value = "fr";
  deployment.value = { installation, commandPrefixes: { serve: "SERVE $&", admin: "ADMIN", setup: "SETUP" } };
  try {
    return translateCoded("concern", { code, facts: JSON.stringify(facts) }, "hint");
  } finally {
    language.value = "en";
    deployment.value = {};
  }
}

Deno.test("a translated warning has the installation's remedy, with its facts quoted", () => {
  const command = (kind: string) => frenchHint(kind, "offline.disk", { folder: "/Anna's disk" })?.split(": ").pop();
  deepStrictEqual(command("container"), `SERVE $& --replace-disk '/Anna'"'"'s disk'`);
  deepStrictEqual(command("systemd"), "SETUP");
  deepStrictEqual(command("unknown"), undefined);
});

Deno.test("an optional command needs its fact", () => {
  deepStrictEqual(frenchHint("serve", "offline", { lost_id: "" })?.includes("ADMIN"), false);
  deepStrictEqual(frenchHint("serve", "offline", { lost_id: "a" })?.endsWith("ADMIN node remove --lost a"), true);
});
