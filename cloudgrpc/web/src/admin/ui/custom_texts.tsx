/** Fields for custom text written by the admin, one for each language that the web app supports. */
import type { JSX } from "preact";
import { LANGUAGES } from "../../lib/language.ts";
import { TextArea } from "./fields.tsx";

/** The API has dedicated fields for English and French, and a map for all other languages. */
interface CustomTexts {
  english?: string;
  french?: string;
  translations?: Record<string, string>;
}

export function CustomTextFields(
  { first = {}, ...limits }: { first?: CustomTexts; rows?: number; maxLength: number },
): JSX.Element {
  const texts: Record<string, string | undefined> = { en: first.english, fr: first.french, ...first.translations };
  return (
    <>
      {LANGUAGES.map(({ code, name }) => (
        <TextArea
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

/** Extract the values of `CustomTextFields` from a submitted form. */
export function readCustomTexts(fields: Record<string, string>): CustomTexts {
  const texts = Object.fromEntries(LANGUAGES.map(({ code }) => [code, fields[`text-${code}`]]));
  const { en: english, fr: french, ...translations } = texts;
  return { english, french, translations };
}
