/** Mark English strings for translation, like gettext. scripts/page_messages.py extracts these calls. */

/**
 * A string that's translated when it's shown. The type includes the literal text, so its placeholders can be checked.
 */
export interface Message<Text extends string = string> {
  english: Text;
  plural?: Text;
  context?: string;
}

/** The placeholder names in a string, such as "name" for "Delete {name}?". */
export type Placeholders<Text> = Text extends `${string}{${infer Name}}${infer Rest}` ? Name | Placeholders<Rest>
  : never;

export function msg<Text extends string>(english: Text): Message<Text> {
  return { english };
}

/** Mark a string whose plural form depends on `n`. Other languages may have more than these two forms. */
export function plural<One extends string, Other extends string>(one: One, other: Other): Message<One | Other | "{n}"> {
  return { english: one, plural: other };
}

/** Mark a string whose English text means something else elsewhere. The context is shown to translators. */
export function inContext<Text extends string>(context: string, english: Text): Message<Text> {
  return { english, context };
}

/**
 * Return a message's translation key. This must match `key_of` in scripts/page_translations.py.
 *
 * The key is an FNV-1a hash, so that phones don't have to download each English string twice.
 */
export function keyOf({ english, context = "" }: Message): string {
  let hash = 0x811c9dc5;
  for (const letter of `${context}|${english}`) hash = Math.imul(hash ^ letter.codePointAt(0)!, 0x01000193);
  return (hash >>> 0).toString(16);
}
