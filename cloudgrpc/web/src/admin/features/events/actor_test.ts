import { deepStrictEqual } from "node:assert";
import { formatActor } from "./actor.ts";

Deno.test("an event names the admin or the user who caused it", () => {
  deepStrictEqual(formatActor("operator the gateway's own key"), "Admin");
  deepStrictEqual(formatActor("operator"), "Admin");
  deepStrictEqual(formatActor("operator anna"), "Admin (anna)");
  deepStrictEqual(formatActor("operator@example.org"), "operator@example.org");
  deepStrictEqual(formatActor(), "");
});
