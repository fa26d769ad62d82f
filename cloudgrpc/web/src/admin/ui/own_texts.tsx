/** Fields for custom text written by the admin, one for each language that the web app supports. */
import type { JSX } from "preact";
import { LANGUAGES } from "../../lib/language.ts";
import { Lines } from "./fields.tsx";

/** The API has dedicated fields for English and French, and a map for all other languages. */
interface OwnTexts {
  english?: string;
  french?: string;
  translations?: Record<string, string>;
}

export function OwnTextFields(
  { first = {}, ...limits }: { first?: OwnTexts; rows?: number; maxLength: number },
): JSX.Element {
  const texts: Record<string, string | undefined> = { en: first.english, fr: first.french, ...first.translations };
  return (
    <>
      {LANGUAGES.map(({ code, name }) => (
        <Lines
          key={code}
          label={name}
          name={`text-${code}`}
          defaultValue={texts[code.replaceAll("-", "_")]}
          {...limits}
        />
      ))}
    </>
  );
}

/** Extract the values of `OwnTextFields` from a submitted form. */
export function ownTextsOf(fields: Record<string, string>): OwnTexts {
  const texts = Object.fromEntries(LANGUAGES.map(({ code }) => [code, fields[`text-${code}`]]));
  const { en: english, fr: french, ...translations } = texts;
  return { english, french, translations };
}
