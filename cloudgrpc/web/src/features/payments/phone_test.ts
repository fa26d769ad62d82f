import { deepStrictEqual } from "node:assert";
import { detectProvider, parseLocalNumber } from "./phone.ts";

Deno.test("phone number input accepts common typed and pasted formats", () => {
  const ways = ["670000001", "+237 670 00 00 01", "00237-670.000.001", "\u202a(+237) 670\u2011000001\u202c"];
  deepStrictEqual(ways.map(parseLocalNumber), ways.map(() => "670000001"));
  deepStrictEqual(["", "67000000", "6700000011", "+33670000001", "222000001"].map(parseLocalNumber).join(""), "");
});

Deno.test("mobile network is detected from the gateway's prefix lists", () => {
  const offer = { mtnPrefixes: ["62", "650-654"], orangePrefixes: ["655-659"] };
  deepStrictEqual(
    ["620000000", "654999999", "655000000", "670000000", ""].map((local) => detectProvider(local, offer)),
    ["mtn_momo", "mtn_momo", "orange_money", "", ""],
  );
});
