/** Print each feature in the given bundles that Chrome 88, Firefox 98 or Safari 15.4 doesn't support, one per line. */
import { parse } from "acorn";

// The web app polyfills these in lib/old_browsers.ts, but the worker bundles below run without the polyfills.
const POLYFILLED = "at findLast findLastIndex hasOwn throwIfAborted timeout requestSubmit".split(" ");
const WITHOUT_POLYFILLS = /\/(sw|worker)\.js$/;
const UNSUPPORTED = [
  ...["toSorted", "toReversed", "toSpliced", "groupBy", "fromAsync", "withResolvers", "structuredClone", "canParse"],
  ...["isWellFormed", "toWellFormed", "symmetricDifference", "isSubsetOf", "isDisjointFrom", "toBase64", "fromBase64"],
  ...["randomUUID", "showPopover", "showPicker", "checkVisibility", "requestIdleCallback"],
  ...["startViewTransition", "Segmenter", "CompressionStream"],
];

// deno-lint-ignore no-explicit-any
function findUnsupportedFeature(node: any, names: string[]): string | undefined {
  if (node.type === "StaticBlock") return "a static block";
  if (node.regex && /\(\?<[=!]/.test(node.regex.pattern)) return `a lookbehind in /${node.regex.pattern}/`;
  if (node.regex?.flags.includes("d")) return "the flag d";
  if (node.operator === "in" && node.left.type === "PrivateIdentifier") return "#name in";
  const isCall = /^(Call|New)Expression$/.test(node.type) && !node.optional; // `f?.()` allows for a missing function
  const name = isCall && (node.callee.property ?? node.callee).name;
  return names.includes(name) ? `${name}()` : undefined;
}

for (const path of Deno.args) {
  const names = WITHOUT_POLYFILLS.test(path) ? [...UNSUPPORTED, ...POLYFILLED] : UNSUPPORTED;
  const options = { ecmaVersion: 2022, sourceType: "module", allowAwaitOutsideFunction: false } as const;
  const open: unknown[] = [parse(Deno.readTextFileSync(path), options)];
  while (open.length) {
    const node = open.pop();
    if (!node || typeof node !== "object") continue;
    const fault = findUnsupportedFeature(node, names);
    if (fault) console.log(`${path.split("/").pop()}: ${fault}`);
    for (const child of Object.values(node)) open.push(child);
  }
}
