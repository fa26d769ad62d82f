/** Show the text, tables and images in a Word, Excel or PowerPoint file. */
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { size } from "../../../lib/format.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import type { Entry } from "../entries.ts";
import { FormattedText } from "../preview/formatted_text.tsx";
import { FilePlaceholder, NoPreview } from "../preview/placeholders.tsx";
import { isLegacyOffice, type Reader } from "../preview/views.ts";
import { MAX_COLUMNS, MAX_ROWS, type NoPreviewReason, type Page } from "./pages.ts";
import { readOffice } from "./document_loader.ts";

// Larger files only load on request: data is expensive, and users step through a folder's files.
const MAX_AUTO_PREVIEW_BYTES = 1 << 20;
const MAX_BYTES = 50 << 20;
const NO_PREVIEW_MESSAGES = {
  protected: msg("This file is password-protected. Download it and open it in an office app."),
  old: msg(
    "Office 2003 files can't be previewed. Download this file, or save it as .docx, .xlsx or .pptx to see a preview.",
  ),
  large: msg("This file is too large to preview. Download it instead."),
  damaged: msg("This file can't be previewed. It may be damaged or have the wrong file extension."),
} as const satisfies Record<NoPreviewReason, Message>;

interface Props {
  entry: Entry;
  reader: Reader;
}

export function OfficePreview({ entry, reader }: Props): JSX.Element {
  const [isWanted, setWanted] = useState(!!entry.offline || entry.size <= MAX_AUTO_PREVIEW_BYTES);
  if (!entry.size) return <NoPreview entry={entry} words={t("This file is empty.")} />;
  if (isLegacyOffice(entry)) return <NoPreview entry={entry} words={translate(NO_PREVIEW_MESSAGES.old)} />;
  if (entry.size > MAX_BYTES) return <NoPreview entry={entry} words={translate(NO_PREVIEW_MESSAGES.large)} />;
  if (isWanted) return <Read entry={entry} reader={reader} />;
  return (
    <FilePlaceholder entry={entry}>
      <button type="button" class="button main" onClick={() => setWanted(true)}>
        {t("Preview ({size})", { size: size(entry.size) })}
      </button>
    </FilePlaceholder>
  );
}

function Read({ entry, reader }: Props): JSX.Element {
  const left = useMemo(() => new AbortController(), []);
  useEffect(() => () => left.abort(), []);
  const loaded = useLoaded(() => readOffice(entry, reader, left.signal));
  return (
    <Shown of={loaded}>
      {(reading) =>
        "refusal" in reading
          ? <NoPreview entry={entry} words={translate(NO_PREVIEW_MESSAGES[reading.refusal])} />
          : <Pages entry={entry} reader={reader} pages={reading.pages} />}
    </Shown>
  );
}

function Pages({ entry, reader, pages }: Props & { pages: Page[] }): JSX.Element {
  const [at, setAt] = useState(0);
  const { trees = [], isCut = false } = pages[at] ?? {};
  const content = useMemo(() => <FormattedText trees={trees} />, [at]);
  return (
    <div class={`reading office ${reader}`}>
      {reader === "sheets" && (
        <div class="sheet-names" role="group" aria-label={t("Sheets")}>
          {pages.map(({ name }, index) => (
            <button
              key={index}
              type="button"
              class="button"
              aria-pressed={index === at}
              onClick={() => setAt(index)}
            >
              <bdi>{name}</bdi>
            </button>
          ))}
        </div>
      )}
      {isCut && (
        <p class="note">{t("This preview shows only the beginning of the file. Download it to see the rest.")}</p>
      )}
      <article key={at} tabIndex={0} dir="auto" aria-label={entry.name}>
        {trees.length ? content : <p>{t("No text to show.")}</p>}
        <p class="quiet small screen-only">
          {reader === "sheets"
            ? t("This preview shows up to {rows} rows and {columns} columns, without charts or images.", {
              rows: MAX_ROWS,
              columns: MAX_COLUMNS,
            })
            : reader === "word"
            ? t("This preview shows text, tables and images. Download the file to see its headers, footers and layout.")
            : t("This preview shows text, tables and images. Download the file to see its charts and layout.")}
        </p>
      </article>
    </div>
  );
}
