/** Shows a PDF's pages on a public link page, if the browser has no viewer. "Open PDF" works even if this fails. */
import { hasPdfViewer, showPages } from "../../lib/pdf_pages.ts";

async function show(container: HTMLElement): Promise<void> {
  const { url = "", label = "", retry = "" } = container.dataset;
  const response = await fetch(url);
  if (!response.ok) return;
  showPages(container, url, await response.json(), { page: (number) => label.replace("{n}", String(number)), retry });
  document.querySelector("iframe")?.remove();
}

if (!hasPdfViewer()) show(document.querySelector<HTMLElement>(".pdf-pages")!).catch(() => {});
