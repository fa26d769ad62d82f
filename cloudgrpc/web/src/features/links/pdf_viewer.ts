/** Shows a PDF's pages on a public link page, if the browser has no viewer. "Open PDF" works even if this fails. */
import { hasPdfViewer, isFileCheaper, showPages } from "../../lib/pdf_pages.ts";
import { fetchWithDeadline } from "../../lib/deadlines.ts";

const RETRY_MS = 10_000;

async function show(container: HTMLElement): Promise<void> {
  const { url = "", label = "", retry = "", jump = "" } = container.dataset;
  const response = await fetchWithDeadline(url).catch(() => undefined);
  if (!response) return void setTimeout(start, RETRY_MS);
  if (!response.ok) return;
  const layout = await response.json();
  const [bar, pages] = ["pdf-bar", "pdf-pages"].map((className) =>
    Object.assign(document.createElement("div"), { className })
  );
  container.append(bar, pages);
  showPages(pages, bar, url, layout, { page: (number) => label.replace("{n}", String(number)), retry, jump });
  const offer = document.getElementById("cheaper-file")!;
  offer.hidden = !isFileCheaper(Number(offer.dataset.bytes), layout);
  document.querySelector("iframe")?.remove();
}

function start(): void {
  show(document.querySelector<HTMLElement>(".pdf-reader")!).catch(() => {});
}

if (!hasPdfViewer()) start();
