/** Load, show and edit a photo's caption and the names of the people in it. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { PhotoCaption } from "../../../lib/rpc_types.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { FieldError } from "../../../ui/parts.tsx";
import { type Entry, toEntry } from "../entries.ts";

// The server truncates captions to 2,000 bytes and names to 1,000, and a character can take three bytes.
const MAX_CAPTION_CHARS = 660;
const MAX_PEOPLE_CHARS = 330;

interface PhotoDetails {
  caption: PhotoCaption | undefined;
  /** The video of a Live Photo. */
  motion: Entry | undefined;
  reload: () => Promise<void>;
}

/** Fetch the photo details that lists leave out. The photo is shown without them while loading, or on failure. */
export function usePhotoDetails(entry: Entry | undefined): PhotoDetails {
  const fileId = entry?.media && entry.kind !== "pdf" ? entry.id : "";
  const read = async () => fileId ? await call("FileService/GetPhotoDetails", { fileId }) : {};
  const { data: { caption, motions } = {}, reload } = useLoaded(read, fileId);
  const motion = entry && motions ? toEntry(motions[0], entry.parent) : entry?.motions?.[0];
  return { caption, motion, reload };
}

export function Caption({ text, people = [] }: PhotoCaption): JSX.Element | null {
  if (!text && !people.length) return null;
  return (
    <div class="caption">
      <p dir="auto">{text}</p>
      <p dir="auto" class="quiet small">{people.join(", ")}</p>
    </div>
  );
}

export function editCaption(caption: PhotoCaption): Promise<unknown> {
  return openDialog((close) => <CaptionForm caption={caption} close={() => close()} />);
}

function CaptionForm({ caption, close }: { caption: PhotoCaption; close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const { text = "", people = [] } = caption;
  const names = people.join(", ");
  const save = (typed: Record<string, string>) =>
    work.run(async () => {
      const captions = [{ ...caption, text: typed.text, people: typed.people.split(",") }];
      const { skippedIds } = await call("FileService/SetCaptions", { captions });
      // The server skips a photo that has been deleted in the meantime. Request its details just to get the appropriate
      // error.
      if (skippedIds) await call("FileService/GetPhotoDetails", { fileId: skippedIds[0] });
      close();
    });
  return (
    <form onSubmit={submitHandler(save)}>
      <header>
        <h2>{t("Edit caption")}</h2>
      </header>
      <div class="body">
        <div class="field">
          <label for="caption-text">{t("Caption")}</label>
          <textarea
            class="input"
            id="caption-text"
            name="text"
            rows={3}
            maxLength={Math.max(MAX_CAPTION_CHARS, text.length)}
            defaultValue={text}
          />
        </div>
        <div class="field">
          <label for="caption-people">{t("People (separate names with commas)")}</label>
          <input
            class="input"
            id="caption-people"
            name="people"
            maxLength={Math.max(MAX_PEOPLE_CHARS, names.length)}
            defaultValue={names}
          />
          <FieldError id="caption-error" error={work.error} />
        </div>
      </div>
      <footer>
        <button type="button" class="button" onClick={close}>{t("Cancel")}</button>
        <button type="submit" class="button main" aria-disabled={work.isBusy}>{t("Save")}</button>
      </footer>
    </form>
  );
}
