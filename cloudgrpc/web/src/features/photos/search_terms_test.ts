import { deepStrictEqual } from "node:assert";
import { parseSearch } from "./search_terms.ts";

const VOCABULARY = {
  languages: ["fr", "en", "pt", "pl", "ja"],
  picture: "photos",
  video: "vidéo, vidéos",
  screenshot: "captures d’écran",
  favourite: "favoris",
  ignored: "of, d’, du",
};

function describeParsed(typed: string): string {
  const { year = 0, month = 0, day = 0, kind, words } = parseSearch(typed, VOCABULARY)[0].search!;
  return [`${year}-${month}-${day}`, kind, words].filter(Boolean).join(" ");
}

Deno.test("date search parses a day in each language and in numeric formats", () => {
  const named = ["14 June 2025", "June 14th, 2025", "14 JUIN 2025", "14 de junho de 2025", "14 czerwca 2025"];
  for (const typed of [...named, "2025年6月14日", "14/06/2025", "6/14/2025", "2025-06-14"]) {
    deepStrictEqual(describeParsed(typed), "2025-6-14");
  }
  deepStrictEqual(["5.6.2025", "2025-06-05", "1er aout"].map(describeParsed), ["2025-6-5", "2025-6-5", "0-8-1"]);
});

Deno.test("date search parses abbreviated and numeric months", () => {
  for (const typed of ["mars 2024", "March 2024", "2024 mar", "03/2024", "2024-3"]) {
    deepStrictEqual(describeParsed(typed), "2024-3-0");
  }
  deepStrictEqual(["Août", "févr. 1999", "2024"].map(describeParsed), ["0-8-0", "1999-2-0", "2024-0-0"]);
});

Deno.test("search treats words that aren't dates or media types as keywords", () => {
  deepStrictEqual(["3", "marseille", "13/2024", "videos d'Ada du 14 juin", "captures d'ecran"].map(describeParsed), [
    "0-0-0 3",
    "0-0-0 marseille",
    "2024-0-0 13",
    "0-6-14 video ada",
    "0-0-0 screenshot",
  ]);
});

Deno.test("search treats a name that also matches a month as both a keyword and a month", () => {
  deepStrictEqual(parseSearch("Marc", VOCABULARY).map(({ search }) => search!.month ?? search!.words), [3, "Marc"]);
});
