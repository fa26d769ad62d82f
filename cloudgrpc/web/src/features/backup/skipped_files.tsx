/** Lists the files that weren't uploaded, grouped by reason. */
import type { JSX } from "preact";
import { msg, plural, translate } from "../../lib/language.ts";
import { Button, Note } from "./parts.tsx";
import { filterByState, type Photo, type State } from "./missing_files.ts";

/** The reasons for skipping files, each with its message and the label of any button that uploads them anyway. */
const SKIP_REASONS = [
  ["absent", "warning", plural("{n} item wasn't uploaded.", "{n} items weren't uploaded."), msg("Try again")],
  [
    "other",
    "k-other",
    plural("Skipped {n} file that isn't a photo or video.", "Skipped {n} files that aren't photos or videos."),
    msg("Upload these too"),
  ],
  [
    "deleted",
    "trash",
    plural(
      "Skipped {n} item that you deleted or replaced in your drive.",
      "Skipped {n} items that you deleted or replaced in your drive.",
    ),
    msg("Upload again"),
  ],
  [
    "unwanted",
    "info",
    plural("Skipped {n} item that you marked as unwanted.", "Skipped {n} items that you marked as unwanted."),
    msg("Upload anyway"),
  ],
  [
    "smaller",
    "info",
    plural(
      "{n} item is only stored in your drive as a smaller copy.",
      "{n} items are only stored in your drive as smaller copies.",
    ),
    msg("Upload originals"),
  ],
  [
    "unreachable",
    "warning",
    plural(
      "{n} couldn't be checked because part of the server is offline. Try again later.",
      "{n} couldn't be checked because part of the server is offline. Try again later.",
    ),
  ],
  ["unreadable", "warning", plural("{n} couldn't be read on this device.", "{n} couldn't be read on this device.")],
  [
    "hidden",
    "info",
    plural("Skipped {n} hidden file.", "Skipped {n} hidden files, such as thumbnails."),
    msg("Upload hidden files"),
  ],
] as const;

/** List the skipped files. If `send` is given, add buttons for uploading them anyway. */
export function SkippedFiles(
  { photos, send }: { photos: Photo[]; send?: ((state: State) => void) | undefined },
): JSX.Element {
  return (
    <>
      {SKIP_REASONS.map(([state, icon, sentence, offer]) => {
        const paths = filterByState(photos, state).map(({ item }) => item.path);
        const action = offer && send && <Button onClick={() => send(state)}>{translate(offer)}</Button>;
        return paths.length > 0 && (
          <Note key={state} kind={icon === "warning" ? "warn" : ""} icon={icon} paths={paths} action={action}>
            {translate(sentence, { n: paths.length })}
          </Note>
        );
      })}
    </>
  );
}
