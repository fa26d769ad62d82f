/** Show a file's content using the right viewer for its type. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { bytesAt, isOnline, lostLine } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { Failed, Shown } from "../../../ui/answers.tsx";
import { Link } from "../../../ui/link.tsx";
import { listing } from "../browse/listing.ts";
import { keptDraft } from "../editor/drafts.ts";
import { contentUrl, editorAddress, type Entry } from "../entries.ts";
import { Office } from "../office/office.tsx";
import { Formatted, readMarkdown } from "./formatted.tsx";
import { Picture } from "./picture.tsx";
import { NoPreview, WithIcon } from "./placeholders.tsx";
import { decode, TEXT_BYTES } from "./text.ts";
import { Video } from "./video.tsx";
import { viewOf } from "./views.ts";

/** Show a file's content. If `onPlayed` is given, a video plays automatically and calls it when it ends. */
export function Content({ entry, onPlayed }: { entry: Entry; onPlayed?: () => void }): JSX.Element {
  const [failure, setFailure] = useState<{ error?: unknown } | undefined>(undefined);
  const [view, src] = [viewOf(entry), contentUrl(entry)];
  // Media elements don't report why they failed. If the file can be fetched, the browser doesn't support its format.
  // When offline, keep showing whatever the browser already has of an image.
  const onError = () =>
    firstBytes(entry, 1).then(
      () => setFailure({}),
      (error) => (isOnline.value || view !== "picture") && setFailure({ error }),
    );
  if (failure?.error) return <Failed error={failure.error} retry={() => setFailure(undefined)} />;
  const isReadable = () => firstBytes(entry, 1).then(() => true, (error) => (setFailure({ error }), false));
  if (view === "video") return <Video entry={entry} isReadable={isReadable} onPlayed={onPlayed} />;
  if (failure || view === "none") return <NoPreview entry={entry} />;
  if (view === "picture") {
    const unasked = (ask: () => void) =>
      !isOnline.value ? <Failed error={lostLine()} retry={ask} /> : (
        <WithIcon entry={entry}>
          <p>{t("No preview is available for this image.")}</p>
          <button type="button" class="button main" onClick={ask}>
            {t("View original ({size})", { size: size(entry.size) })}
          </button>
        </WithIcon>
      );
    return <Picture entry={entry} unasked={unasked} onError={onError} />;
  }
  if (view === "audio") {
    return (
      <WithIcon entry={entry}>
        <audio src={src} controls preload="metadata" aria-label={entry.name} onError={onError} />
      </WithIcon>
    );
  }
  if (view === "word" || view === "sheets" || view === "slides") return <Office entry={entry} reader={view} />;
  if (view !== "pdf") return <Text entry={entry} isMarkdown={view === "markdown"} />;
  // Phones either can't show a PDF inline, or show only its first page.
  if (navigator.pdfViewerEnabled && matchMedia("(pointer: fine)").matches) {
    return <iframe src={src} title={entry.name} />;
  }
  return (
    <WithIcon entry={entry}>
      <a class="button main" href={src} target="_blank">{t("Open PDF")}</a>
    </WithIcon>
  );
}

function firstBytes(entry: Entry, count: number): Promise<Uint8Array> {
  return bytesAt(contentUrl(entry), { headers: { Range: `bytes=0-${count - 1}` } });
}

function Text({ entry, isMarkdown }: { entry: Entry; isMarkdown: boolean }): JSX.Element {
  const loaded = useLoaded(async () => {
    const bytes = await firstBytes(entry, TEXT_BYTES + 1);
    const isCut = bytes.length > TEXT_BYTES;
    const text = decode(bytes.subarray(0, TEXT_BYTES), isCut);
    return { text, isCut, trees: text && isMarkdown ? await readMarkdown(text).catch(() => undefined) : undefined };
  });
  const draft = useLoaded(() => keptDraft(entry.id)).data;
  return (
    <Shown of={loaded}>
      {({ text, isCut, trees }) =>
        text === undefined
          ? <NoPreview entry={entry} />
          : (
            <article class="reading" tabIndex={0} dir="auto" aria-label={entry.name}>
              {draft && (
                <p class="note">
                  {t("You have unsaved changes on this device.")}
                  <Link href={editorAddress(entry.id, listing.value.path)}>{t("Continue editing")}</Link>
                </p>
              )}
              {isCut && (
                <p class="quiet small">
                  {t("Showing the first {size}. Download the file to see the rest.", { size: size(TEXT_BYTES) })}
                </p>
              )}
              {trees
                ? <Formatted trees={trees} />
                : text
                ? <pre>{text}</pre>
                : <p class="quiet">{t("This file is empty.")}</p>}
            </article>
          )}
    </Shown>
  );
}
