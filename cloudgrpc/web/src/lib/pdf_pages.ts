/** Show a PDF as one image per page, for browsers without a PDF viewer. The web app and link pages both use this. */

export interface PdfLayout {
  pageCount: number;
  /** The size of the first page, used to reserve space for pages that haven't loaded yet. */
  width: number;
  height: number;
}

interface Labels {
  page: (number: number) => string;
  retry: string;
}

// A phone can't lay out many more, and a crafted file can claim millions.
const MAX_PAGES = 3000;

/** Check whether the browser can show a PDF inside the page. Phones either can't, or show only its first page. */
export function hasPdfViewer(): boolean {
  return !!navigator.pdfViewerEnabled && matchMedia("(pointer: fine)").matches;
}

/** Fill `container` with the pages from `url`. The browser loads each one when it's nearly in view. */
export function showPages(container: Element, url: string, layout: PdfLayout, labels: Labels): void {
  const createPage = (number: number): HTMLImageElement => {
    const { width, height } = layout;
    // Firefox ignores `loading` unless it's set before `src`.
    const image = Object.assign(new Image(width, height), { loading: "lazy", alt: labels.page(number) });
    image.src = `${url}&page=${number}`;
    image.onerror = () => {
      const button = Object.assign(document.createElement("button"), { type: "button", className: "button" });
      button.textContent = `${image.alt} · ${labels.retry}`;
      button.style.aspectRatio = `${width} / ${height}`;
      button.onclick = () => button.replaceWith(createPage(number));
      image.replaceWith(button);
    };
    return image;
  };
  const length = Math.min(layout.pageCount, MAX_PAGES);
  container.replaceChildren(...Array.from({ length }, (_, index) => createPage(index + 1)));
}
