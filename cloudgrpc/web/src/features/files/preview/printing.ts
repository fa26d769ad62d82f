/** Print the file that's open in the viewer. The print styles are in documents.css. */
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import type { MenuItem } from "../../../ui/menu.tsx";

/** Return the "Print" menu item, or none if the viewer isn't showing a document or a picture. */
export function getPrintActions(): MenuItem[] {
  const isPrintable = document.querySelector(".slide :is(.reading, .zoom, iframe)");
  return isPrintable ? [{ icon: "print", text: t("Print"), run: printFile }] : [];
}

/** Make Ctrl+P print the whole of a PDF. The browser would only print the visible part of its frame. */
export function handlePrintKey(event: KeyboardEvent): void {
  if (event.key !== "p" || !(event.ctrlKey || event.metaKey) || !getPrintActions().length) return;
  event.preventDefault();
  printFile();
}

async function printFile(): Promise<void> {
  const frame = document.querySelector<HTMLIFrameElement>(".slide iframe");
  if (frame) return printFrame(frame);
  const slide = document.querySelector(".slide")!;
  const pending = [...slide.querySelectorAll("img")].filter(({ complete }) => !complete);
  if (pending.length) toast(t("Preparing to print…"));
  await Promise.all(pending.map(load));
  if (!slide.isConnected) return;
  if (slide.querySelector(".pdf-pages button")) return toast(t("Some pages couldn't be loaded. Try again."));
  print();
}

function printFrame(frame: HTMLIFrameElement): void {
  try {
    frame.contentWindow!.print();
  } catch {
    // Some browsers treat their PDF viewer as another site. It has its own Print button.
    open(frame.src);
  }
}

function load(image: HTMLImageElement): Promise<unknown> {
  image.loading = "eager";
  return new Promise((resolve) => {
    image.addEventListener("load", resolve);
    image.addEventListener("error", resolve);
  });
}
