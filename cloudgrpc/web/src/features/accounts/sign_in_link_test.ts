import { assertEquals } from "../../lib/testing.ts";
import { linkIn } from "./sign_in_link.ts";

const pathOf = (path: string) => linkIn(`#${btoa(path).replace(/\+/g, "-").replace(/\//g, "_").replace(/=/g, "")}.ab`);

Deno.test("a link opens the page that was wanted", () => {
  assertEquals(pathOf("/shared/1/a%20b?x=???#~~~"), { token: "ab", path: "/shared/1/a%20b?x=???#~~~" });
});

Deno.test("a link never leads to another site", () => {
  for (
    const path of ["//example.org", "/\\example.org", "/\t/example.org", "https://example.org", "javascript:1", ""]
  ) {
    assertEquals(pathOf(path)?.path, "/");
  }
  assertEquals(linkIn("#a.ab")?.path, "/");
  assertEquals(linkIn("#main"), undefined);
});
