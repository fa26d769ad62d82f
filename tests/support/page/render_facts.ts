/** Read `[catalogue, code, facts]` lists from the standard input, and print the console's French text for each. */
import { accountEventText } from "../../../cloudgrpc/web/src/lib/account_events.ts";
import { translateCoded } from "../../../cloudgrpc/web/src/lib/catalogue.ts";
import { deployment } from "../../../cloudgrpc/web/src/lib/commands.ts";
import { language, translations } from "../../../cloudgrpc/web/src/lib/language.ts";
import french from "../../../cloudgrpc/web/static/messages-fr-console.js";

translations.value = { fr: french };
language.value = "fr";
deployment.value = { installation: "serve" };

const rows: ["event" | "concern", string, string][] = await new Response(Deno.stdin.readable).json();
console.log(JSON.stringify(rows.map(([catalogue, code, facts]) => {
  const words = translateCoded(catalogue, { code, facts }) ?? accountEventText({ code, facts });
  return words ? `${words} ${translateCoded(catalogue, { code, facts }, "hint") ?? ""}` : "";
})));
