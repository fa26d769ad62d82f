import { assertEquals } from "../../../lib/testing.ts";
import { formatActor } from "./actor.ts";

Deno.test("an event names the admin or the user who caused it", () => {
  assertEquals(formatActor("operator the gateway's own key"), "Admin");
  assertEquals(formatActor("operator"), "Admin");
  assertEquals(formatActor("operator anna"), "Admin (anna)");
  assertEquals(formatActor("operator@example.org"), "operator@example.org");
  assertEquals(formatActor(), "");
});
