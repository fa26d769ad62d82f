import { deepStrictEqual as equal, rejects } from "node:assert";
import { browserTest } from "../../../lib/testing/browser.ts";
import { saveNumber } from "./number_changes.ts";

const TILL = { name: "Till", number: "5123456", holder: "Shop" };
const BANK = { name: "Bank", number: "42", holder: "Shop" };

browserTest("open dialog neither undoes nor ignores a payment number saved elsewhere", async ({ gateway }) => {
  gateway.onRoute("POST /admin/api/GetPaymentPlaces", () => Response.json({ places: [TILL, BANK] }));
  const saved = gateway.onRoute("POST /admin/api/SetPaymentPlaces", () => Response.json({}));
  await rejects(saveNumber({ ...TILL, holder: "Former holder" }, TILL), /changed elsewhere/);
  await rejects(saveNumber({ ...TILL, number: "1" }), /changed elsewhere/);
  const renamed = { ...TILL, name: "M-Pesa" };
  await saveNumber(TILL, renamed);
  await saveNumber(TILL);
  await saveNumber(undefined, renamed);
  const lists = saved.map(({ body }) => JSON.parse(String(body)).places);
  equal(lists, [[renamed, BANK], [BANK], [TILL, BANK, renamed]]);
});
