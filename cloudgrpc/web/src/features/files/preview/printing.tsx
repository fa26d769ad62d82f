/** Print the file that's open in the viewer. The print styles are in documents.css. */
import type { JSX } from "preact";
import { t } from "../../../lib/language.ts";
import { openDialog, toast } from "../../../ui/dialogs.tsx";
import type { MenuItem } from "../../../ui/menu.tsx";
import { download } from "../actions/download.ts";
import type { Entry } from "../entries.ts";

/** Return the "Print" menu item, or none if the viewer isn't showing a document or a picture. */
export function getPrintActions(entry: Entry): MenuItem[] {
  const isPrintable = document.querySelector(".slide :is(.reading, .zoom, iframe)");
  return isPrintable ? [{ icon: "print", text: t("Print"), run: () => printFile(entry) }] : [];
}

/** Make Ctrl+P print the whole of a PDF. The browser would only print the visible part of its frame. */
export function handlePrintKey(event: KeyboardEvent, entry: Entry): void {
  if (event.key !== "p" || !(event.ctrlKey || event.metaKey) || !getPrintActions(entry).length) return;
  event.preventDefault();
  printFile(entry);
}

async function printFile(entry: Entry): Promise<void> {
  const frame = document.querySelector<HTMLIFrameElement>(".slide iframe");
  if (frame) return printFrame(frame);
  const slide = document.querySelector(".slide")!;
  if (slide.querySelector(".office")) {
    const isWord = !!slide.querySelector(".word");
    const choice = await openDialog<Choice>((close) => <LayoutWarning isWord={isWord} close={close} />);
    if (choice === "download") await download([entry]);
    if (choice !== "print") return;
    await new Promise(requestAnimationFrame); // otherwise the dialog would be printed too
  }
  const pending = [...slide.querySelectorAll("img")].filter(({ complete }) => !complete);
  if (pending.length) toast(t("Preparing to print…"));
  await Promise.all(pending.map(load));
  if (!slide.isConnected) return;
  if (slide.querySelector(".pdf-pages button")) return toast(t("Some pages couldn't be loaded. Try again."));
  print();
}

type Choice = "print" | "download";

function LayoutWarning({ isWord, close }: { isWord: boolean; close: (choice?: Choice) => void }): JSX.Element {
  return (
    <form>
      <header>
        <h2>{t("Print without the original layout?")}</h2>
      </header>
      <div class="body">
        <p>
          {t(
            isWord
              ? "This preview prints without the document's headers, footers and page breaks."
              : "This preview prints without the file's charts and layout.",
          )} {t("To keep them, download the file and print it from an office app.")}
        </p>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="button" class="button" onClick={() => close("print")}>{t("Print anyway")}</button>
        <button type="button" class="button main" onClick={() => close("download")}>{t("Download")}</button>
      </footer>
    </form>
  );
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
