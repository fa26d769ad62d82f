import { assertEquals } from "../../lib/testing.ts";
import { localNumber, providerOf } from "./phone.ts";

Deno.test("a number may be typed or pasted in any usual way", () => {
  const ways = ["670000001", "+237 670 00 00 01", "00237-670.000.001", "\u202a(+237) 670\u2011000001\u202c"];
  assertEquals(ways.map(localNumber), ways.map(() => "670000001"));
  assertEquals(["", "67000000", "6700000011", "+33670000001", "222000001"].map(localNumber).join(""), "");
});

Deno.test("the gateway's prefixes tell the operator", () => {
  const offer = { mtnPrefixes: ["62", "650-654"], orangePrefixes: ["655-659"] };
  assertEquals(
    ["620000000", "654999999", "655000000", "670000000", ""].map((local) => providerOf(local, offer)),
    ["mtn_momo", "mtn_momo", "orange_money", "", ""],
  );
});
