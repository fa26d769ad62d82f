/** Show a PDF in the browser's own viewer, or otherwise as images that the gateway renders. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { ApiError, isOnline, readJson, send } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { hasPdfViewer, isFileCheaper, type PdfLayout, showPages } from "../../../lib/pdf_pages.ts";
import { address } from "../../../lib/router.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { contentUrl, type Entry, pagesUrl } from "../entries.ts";
import { FilePlaceholder } from "./placeholders.tsx";

export function Pdf({ entry }: { entry: Entry }): JSX.Element {
  const hasOnlyPages = entry.offline && !entry.offline.hasOriginal;
  if (hasPdfViewer() && !hasOnlyPages) return <iframe src={pdfUrl(entry)} title={entry.name} />;
  return entry.offline && !entry.offline.hasPages ? <OpenElsewhere entry={entry} /> : <RenderedPdf entry={entry} />;
}

/** Return the page to open at, which a search result puts in the URL. */
function getStartPage(): number {
  return Math.max(1, parseInt(address.value.query.get("page") ?? "") || 1);
}

function pdfUrl(entry: Entry): string {
  const page = getStartPage();
  return contentUrl(entry) + (page > 1 ? `#page=${page}` : "");
}

function RenderedPdf({ entry }: { entry: Entry }): JSX.Element {
  const loaded = useLoaded(async () => readJson<PdfLayout>(await send(pagesUrl(entry), {})));
  // The file may be password-protected, damaged or too large, but another app may still be able to open it.
  if (loaded.error instanceof ApiError && !loaded.error.isOffline) {
    return <OpenElsewhere entry={entry} />;
  }
  return <Shown of={loaded}>{(layout) => <Pages entry={entry} layout={layout} />}</Shown>;
}

function OpenElsewhere({ entry }: { entry: Entry }): JSX.Element {
  return (
    <FilePlaceholder entry={entry}>
      <a class="button main" href={pdfUrl(entry)} target="_blank">{t("Open PDF")}</a>
    </FilePlaceholder>
  );
}

function Pages({ entry, layout }: { entry: Entry; layout: PdfLayout }): JSX.Element {
  const container = useRef<HTMLDivElement>(null);
  const bar = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const labels = { page: (n: number) => t("Page {n}", { n }), retry: t("Try again"), jump: t("Go to page") };
    return showPages(container.current!, bar.current!, pagesUrl(entry), layout, labels, getStartPage());
  }, []);
  return (
    <article class="reading paged" tabIndex={0} aria-label={entry.name}>
      <div ref={bar} class="pdf-bar">
        {(isOnline.value || entry.offline?.hasOriginal) && (
          <a class="button plain" href={pdfUrl(entry)} target="_blank">{t("Open PDF")}</a>
        )}
      </div>
      {!entry.offline && isFileCheaper(entry.size, layout) && (
        <p class="note screen-only">
          {t("Opening the PDF ({size}) uses less data than reading all its pages here.", { size: size(entry.size) })}
        </p>
      )}
      <div ref={container} class="pdf-pages" />
    </article>
  );
}
