import { deepStrictEqual } from "node:assert";
import { parse } from "./router.ts";

Deno.test("folder URL is parsed into decoded path segments", () => {
  deepStrictEqual(parse("/files/Caf%C3%A9/a%2Fb").parts, ["Café", "a/b"]);
});
