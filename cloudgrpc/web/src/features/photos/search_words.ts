/** Localised text for photo search: the keywords it recognises, and the title that describes a search. */
import { formatDate } from "../../lib/format.ts";
import { inContext, language, LANGUAGES, type Message, msg, t, translate } from "../../lib/language.ts";
import type { PhotoFilter } from "../files/index.ts";
import type { Vocabulary } from "./search_terms.ts";

const KIND_NAMES: Record<string, Message> = {
  picture: msg("Photos"),
  video: msg("Videos"),
  screenshot: msg("Screenshots"),
};
const LEAP_YEAR = 2000;

export function vocabulary(): Vocabulary {
  const withEnglish = (message: Message) => `${translate(message)} ${message.english}`;
  return {
    languages: [language.value, ...LANGUAGES.map(({ code }) => code)],
    picture: withEnglish(inContext("any words to search by", "photo, photos, picture, pictures, image, images")),
    video: withEnglish(inContext("any words to search by", "video, videos, film, films, movie, movies")),
    screenshot: withEnglish(inContext("any words to search by", "screenshot, screenshots")),
    favourite: withEnglish(inContext("any words to search by", "favourite, favourites, favorite, favorites")),
    ignored: withEnglish(inContext("any words that a search ignores", "and, at, from, in, my, of, on, the, with")),
  };
}

/** Describe how a search was interpreted, such as "Videos · Ada · 14 June". */
export function searchTitle({ onlyFavourites, search = {} }: PhotoFilter): string {
  const { words, kind = "", year, month, day } = search;
  const moment = new Date(Date.UTC(year || LEAP_YEAR, (month || 1) - 1, day || 1));
  const date = (year || month) && !isNaN(moment.getTime()) && formatDate(moment, {
    year: year ? "numeric" : undefined,
    month: month ? "long" : undefined,
    day: day ? "numeric" : undefined,
    timeZone: "UTC",
  });
  const kindName = translate(KIND_NAMES[kind] ?? KIND_NAMES.picture);
  return [kindName, onlyFavourites && t("Favourites"), words, date].filter(Boolean).join(" · ");
}
