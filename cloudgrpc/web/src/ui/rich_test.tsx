import { deepStrictEqual } from "node:assert";
import type { VNode } from "preact";
import { type Message, msg } from "../lib/language.ts";
import { b, rich } from "./rich_text.tsx";

Deno.test("only the tags that the code supplies become elements, and what a person typed stays text", () => {
  const message: Message = msg("<script>x</script>{name}<b>{name}</b>");
  const name = "<b>{name}</b>";
  const [unknown, typed, bold] = rich(message, { name, b }).filter(Boolean);
  deepStrictEqual([unknown, typed], ["<script>x</script>", name]);
  deepStrictEqual([(bold as VNode).type, (bold as VNode).props.children], ["b", name]);
});
