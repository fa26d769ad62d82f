/** Show a file's content using the right viewer for its type. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { connectionError, fetchBytes, isOnline } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { LoadError, Shown } from "../../../ui/loading_states.tsx";
import { Link } from "../../../ui/link.tsx";
import { listing } from "../browse/listing.ts";
import { getStoredDraft } from "../editor/drafts.ts";
import { contentUrl, editorUrl, type Entry } from "../entries.ts";
import { OfficePreview } from "../office/office.tsx";
import { FormattedText, readMarkdown } from "./formatted_text.tsx";
import { Pdf } from "./pdf.tsx";
import { Picture } from "./picture.tsx";
import { FilePlaceholder, NoPreview } from "./placeholders.tsx";
import { decode, MAX_TEXT_BYTES } from "./text.ts";
import { Video } from "./video.tsx";
import { chooseView } from "./views.ts";

/** Show a file's content. If `onPlayed` is given, a video plays automatically and calls it when it ends. */
export function Content({ entry, onPlayed }: { entry: Entry; onPlayed?: () => void }): JSX.Element {
  const [failure, setFailure] = useState<{ error?: unknown } | undefined>(undefined);
  const [view, src] = [chooseView(entry), contentUrl(entry)];
  // Media elements don't report why they failed. If the file can be fetched, the browser doesn't support its format.
  // When offline, keep showing whatever the browser already has of an image.
  const onError = () =>
    fetchFirstBytes(entry, 1).then(
      () => setFailure({}),
      (error) => (isOnline.value || view !== "picture") && setFailure({ error }),
    );
  if (failure?.error) return <LoadError error={failure.error} retry={() => setFailure(undefined)} />;
  const isReadable = () => fetchFirstBytes(entry, 1).then(() => true, (error) => (setFailure({ error }), false));
  if (view === "video") return <Video entry={entry} isReadable={isReadable} onPlayed={onPlayed} />;
  if (failure || view === "none") return <NoPreview entry={entry} />;
  if (view === "picture") {
    const renderLoadPrompt = (ask: () => void) =>
      !isOnline.value ? <LoadError error={connectionError()} retry={ask} /> : (
        <FilePlaceholder entry={entry}>
          <p>{t("No preview is available for this image.")}</p>
          <button type="button" class="button main" onClick={ask}>
            {t("View original ({size})", { size: size(entry.size) })}
          </button>
        </FilePlaceholder>
      );
    return <Picture entry={entry} unasked={renderLoadPrompt} onError={onError} />;
  }
  if (view === "audio") {
    return (
      <FilePlaceholder entry={entry}>
        <audio src={src} controls preload="metadata" aria-label={entry.name} onError={onError} />
      </FilePlaceholder>
    );
  }
  if (view === "word" || view === "sheets" || view === "slides") return <OfficePreview entry={entry} reader={view} />;
  if (view !== "pdf") return <Text entry={entry} isMarkdown={view === "markdown"} />;
  return <Pdf entry={entry} />;
}

function fetchFirstBytes(entry: Entry, count: number): Promise<Uint8Array> {
  return fetchBytes(contentUrl(entry), { headers: { Range: `bytes=0-${count - 1}` } });
}

function Text({ entry, isMarkdown }: { entry: Entry; isMarkdown: boolean }): JSX.Element {
  const loaded = useLoaded(async () => {
    const bytes = await fetchFirstBytes(entry, MAX_TEXT_BYTES + 1);
    const isCut = bytes.length > MAX_TEXT_BYTES;
    const text = decode(bytes.subarray(0, MAX_TEXT_BYTES), isCut);
    return { text, isCut, trees: text && isMarkdown ? await readMarkdown(text).catch(() => undefined) : undefined };
  });
  const draft = useLoaded(() => getStoredDraft(entry.id)).data;
  return (
    <Shown of={loaded}>
      {({ text, isCut, trees }) =>
        text === undefined
          ? <NoPreview entry={entry} />
          : (
            <article class="reading" tabIndex={0} dir="auto" aria-label={entry.name}>
              {draft && (
                <p class="note screen-only">
                  {t("You have unsaved changes on this device.")}
                  <Link href={editorUrl(entry.id, listing.value.path)}>{t("Continue editing")}</Link>
                </p>
              )}
              {isCut && (
                <p class="quiet small">
                  {t("Showing the first {size}. Download the file to see the rest.", { size: size(MAX_TEXT_BYTES) })}
                </p>
              )}
              {trees
                ? <FormattedText trees={trees} />
                : text
                ? <pre>{text}</pre>
                : <p class="quiet">{t("This file is empty.")}</p>}
            </article>
          )}
    </Shown>
  );
}
