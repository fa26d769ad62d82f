import { deepStrictEqual as equal } from "node:assert";
import type { JSX } from "preact";
import { offer } from "../../lib/session.ts";
import { StorageOptions } from "./storage_options.tsx";
import { summarize } from "./summary.ts";

function getMainButtons(isDeletingEnough: boolean): string[] {
  const shortage = { missingBytes: 1, isLow: true, isFreeingEnough: false, isDeletingEnough };
  const parts: (JSX.Element | false)[] =
    StorageOptions({ sum: { ...summarize([]), full: 1 }, shortage })!.props.children;
  return parts.flatMap((part) => part && part.props.class?.includes("main") ? [part.props.children] : []);
}

Deno.test("waiting uploads only lead to a purchase if freeing up space wouldn't be enough", () => {
  offer.value = { mode: "demo", tiers: [{}] };
  equal([getMainButtons(true), getMainButtons(false)], [["Free up space"], ["Buy storage"]]);
});
