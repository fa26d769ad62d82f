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
  jump: string;
}

// A phone can't lay out many more, and a crafted file can claim millions.
export const MAX_PAGES = 3000;
// The typical size of a rendered page of text: ten pages took 950 kB.
export const PAGE_BYTES = 95_000;
// The pages that a browser loads as soon as the reader opens. Opening the file can't save their data any more.
const PRELOADED_PAGES = 3;

/** Check whether the browser can show a PDF inside the page. Phones either can't, or show only its first page. */
export function hasPdfViewer(): boolean {
  return !!navigator.pdfViewerEnabled && matchMedia("(pointer: fine)").matches;
}

/** Check whether the file itself takes less data than the rest of its pages would as images. */
export function isFileCheaper(sizeBytes: number, { pageCount }: PdfLayout): boolean {
  return sizeBytes < (Math.min(pageCount, MAX_PAGES) - PRELOADED_PAGES) * PAGE_BYTES;
}

/**
 * Add the pages from `url` to `container`, and the page number to the start of `bar`, which stays in view above them.
 * The browser loads each page when it's nearly in view. Return a function that stops following the scroll position.
 */
export function showPages(
  container: Element,
  bar: Element,
  url: string,
  layout: PdfLayout,
  labels: Labels,
  startPage = 1,
): () => void {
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
  return length > 1 ? addPageNumber(container.children, bar, labels.jump, startPage) : () => {};
}

/** Add a field that shows the current page's number, and jumps to the one that's typed into it. */
function addPageNumber(pages: HTMLCollection, bar: Element, name: string, startPage: number): () => void {
  const field = Object.assign(document.createElement("input"), {
    className: "input",
    inputMode: "numeric",
    value: "1",
  });
  field.setAttribute("aria-label", name);
  field.enterKeyHint = "go";
  const form = Object.assign(document.createElement("form"), { className: "page-number" });
  form.append(field, `/ ${pages.length}`);
  bar.prepend(form);

  let jumpedTo: Element | undefined;
  let jumpedTop = 0;
  const update = () => {
    // The last pages may be too short to reach the top, so keep the typed number until the user scrolls.
    if (document.activeElement === field || jumpedTo?.getBoundingClientRect().top === jumpedTop) return;
    jumpedTo = undefined;
    field.value = String(findPageBelow(pages, bar.getBoundingClientRect().bottom) + 1);
  };
  const jump = (number: number) => {
    jumpedTo = pages[number - 1];
    scrollBelow(bar, jumpedTo);
    jumpedTop = jumpedTo.getBoundingClientRect().top;
    field.value = String(number);
  };
  if (startPage > 1) jump(Math.min(startPage, pages.length));
  let valueOnFocus = "";
  field.onfocus = () => {
    valueOnFocus = field.value;
    field.select();
  };
  // Jump on leaving the field, because the iPhone's number pad has no Enter key.
  field.onblur = () => {
    const number = Math.min(Math.max(parseInt(field.value), 1), pages.length);
    if (number && field.value !== valueOnFocus) return jump(number);
    jumpedTo = undefined;
    update();
  };
  form.onsubmit = (event) => {
    event.preventDefault();
    field.blur();
  };
  addEventListener("scroll", update, { capture: true, passive: true });
  return () => removeEventListener("scroll", update, { capture: true });
}

/** Scroll a page to just below the bar. `scrollIntoView` would also scroll the reader itself out of the window. */
function scrollBelow(bar: Element, page: Element): void {
  const reader = bar.closest(".reading");
  const top = (reader?.getBoundingClientRect().top ?? 0) + bar.getBoundingClientRect().height;
  (reader ?? document.documentElement).scrollBy(0, page.getBoundingClientRect().top - top);
}

/** Return the index of the first page whose middle is below `top`, by binary search. */
function findPageBelow(pages: HTMLCollection, top: number): number {
  let [low, high] = [0, pages.length - 1];
  while (low < high) {
    const middle = (low + high) >> 1;
    const box = pages[middle].getBoundingClientRect();
    if (box.top + box.height / 2 < top) low = middle + 1;
    else high = middle;
  }
  return low;
}
