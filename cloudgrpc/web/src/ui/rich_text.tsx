/** Translate sentences that contain links or other elements, so that translators can reorder the parts. */
import { type ComponentChild, isValidElement, type VNode } from "preact";
import { fill, getMessageTemplate, type Message } from "../lib/language.ts";
import type { Placeholders } from "../lib/messages.ts";

type Tags<Text> = Text extends `${string}</${infer Name}>${infer Rest}` ? Name | Tags<Rest> : never;
type Wrap = (text: string) => VNode;
type RichValues = Record<string, string | number | VNode | Wrap | undefined>;

const PIECE = /(<\w+>.*?<\/\w+>|\{\w+\})/;
const TAGGED = /^<(\w+)>(.*)<\/\w+>$/;

/**
 * Render a message as children. The value for a `{name}` placeholder may be an element, and a function named `link`
 * renders `<link>text</link>`. Only `facts` can create elements: translations and user input are never parsed as HTML.
 */
export function rich<Text extends string>(
  message: Message<Text>,
  facts: RichValues & Record<Placeholders<Text>, unknown> & Record<Tags<Text>, Wrap>,
): ComponentChild[] {
  return getMessageTemplate(message, facts).split(PIECE).map((piece) => renderPiece(piece, facts));
}

function renderPiece(piece: string, facts: RichValues): ComponentChild {
  const [, tag, inside] = piece.match(TAGGED) ?? [];
  const wrap = Object.hasOwn(facts, tag) && facts[tag];
  if (typeof wrap === "function") return wrap(fill(inside, facts));
  const fact = piece.startsWith("{") && facts[piece.slice(1, -1)];
  return isValidElement(fact) ? fact : fill(piece, facts);
}

/** Render the `<b>` tag. */
export function b(text: string): VNode {
  return <b>{text}</b>;
}
