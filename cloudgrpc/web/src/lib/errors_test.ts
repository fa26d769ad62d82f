import { ApiError } from "./api.ts";
import { errorText } from "./errors.ts";
import { language, translations } from "./language.ts";
import { assertEquals } from "./testing.ts";

// These modules are built by scripts/page.py.
const first = await import(`../../static/messages-fr-first.js`);
const errors = await import(`../../static/messages-fr-errors.js`);

function inFrench(code: string, facts: object): string {
  translations.value = { fr: { ...first.default, ...errors.default } };
  language.value = "fr";
  try {
    return errorText(new ApiError(code, "English", facts as ApiError["facts"]));
  } finally {
    language.value = "en";
  }
}

Deno.test("field errors are translated by error code, regardless of the English message", () => {
  const said = (code: string, facts = "{}") =>
    inFrench("invalid_field", { field: "x", reason: "own bytes /", reason_coded: { code, facts } });
  assertEquals(said("not_email"), "Ce n’est pas une adresse e-mail.");
  assertEquals(said("not_in_range", '{"minimum": 1, "maximum": 9}').endsWith("un nombre de 1 à 9."), true);
  assertEquals(inFrench("invalid_field", { field: "x", reason: "own" }), "Le serveur refuse cette valeur (x).");
});

Deno.test("error messages localise sizes to French, but not a file name that looks like a size", () => {
  const coded = { code: "size", facts: '{"size_bytes": 1572864}' };
  const sizes = ["needed", "left", "quota"].flatMap((name) => [[name, "1.5 MB"], [`${name}_coded`, coded]]);
  assertEquals(
    inFrench("quota_exceeded", { name: "1.5 GB", ...Object.fromEntries(sizes) }).replaceAll("\u00a0", " "),
    "1.5 GB demande 1,5 Mo, mais il ne reste que 1,5 Mo sur 1,5 Mo.",
  );
});
