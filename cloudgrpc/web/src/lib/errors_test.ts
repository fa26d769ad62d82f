import { deepStrictEqual } from "node:assert";
import { ApiError } from "./api.ts";
import { describeError, errorText } from "./errors.ts";
import { language, translations } from "./language.ts";

// These modules are built by scripts/page.py.
const english = await import(`../../static/messages-en-errors.js`);
const first = await import(`../../static/messages-fr-first.js`);
const french = await import(`../../static/messages-fr-errors.js`);

function say(tag: string, code: string, facts: object, describe: (error: ApiError) => string = errorText): string {
  translations.value = { en: english.default, fr: { ...first.default, ...french.default } };
  language.value = tag;
  try {
    return describe(new ApiError(code, "Technical", facts as ApiError["facts"])).replaceAll("\u00a0", " ");
  } finally {
    language.value = "en";
  }
}

Deno.test("customers get advice in English too, while admins get the details", () => {
  const facts = { candidates: 1, quorum: 2 };
  deepStrictEqual(/disks are full.*Ask the admin/.test(say("en", "pool_full", facts)), true);
  deepStrictEqual(say("en", "pool_full", facts, (error) => describeError(error, "words")), "Technical");
});

Deno.test("every language has a customer wording for the same errors", () => {
  deepStrictEqual(
    Object.keys(english.default).filter((key) => key.startsWith("customer:")),
    Object.keys(french.default),
  );
});

Deno.test("an unknown error, or one without its facts, falls back to the server's message", () => {
  deepStrictEqual([say("en", "from_a_newer_release", {}), say("fr", "name_taken", {})], ["Technical", "Technical"]);
});

Deno.test("field errors are whole sentences, chosen by code regardless of the English message", () => {
  const said = (tag: string, code: string, facts = "{}") =>
    say(tag, "invalid_field", { field: "x", reason: "own bytes /", reason_coded: { code, facts } });
  deepStrictEqual(said("fr", "not_email"), french.default["customer:fault:not_email"].replaceAll("\u00a0", " "));
  deepStrictEqual(said("en", "not_in_range", '{"minimum": 1, "maximum": 9}'), "Enter a number between 1 and 9.");
  deepStrictEqual(/own bytes|Technical/.test(said("fr", "unknown")), false);
});

Deno.test("error messages localise sizes to French, but not a file name that looks like a size", () => {
  const coded = { code: "size", facts: '{"size_bytes": 1572864}' };
  const sizes = ["needed", "left", "quota"].flatMap((name) => [[name, "1.5 MB"], [`${name}_coded`, coded]]);
  const text = say("fr", "quota_exceeded", { name: "1.5 GB", ...Object.fromEntries(sizes) });
  deepStrictEqual(text.match(/1.5 \w+/g), ["1,5 Mo", "1.5 GB", "1,5 Mo", "1,5 Mo"]);
});
