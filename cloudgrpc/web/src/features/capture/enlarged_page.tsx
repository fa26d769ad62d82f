/** A dialog that shows a scanned page at full size, so that the user can check that it's sharp and complete. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { t } from "../../lib/language.ts";
import { openDialog } from "../../ui/dialogs.tsx";
import { Icon } from "../../ui/parts.tsx";

interface Props {
  image: HTMLImageElement;
  turns: number;
  close: () => void;
}

/** Enlarge a page's loaded image. `turns` counts clockwise quarter turns. */
export function enlargePage(image: HTMLImageElement, turns: number): void {
  openDialog((close) => <EnlargedPage image={image} turns={turns} close={close} />);
}

function EnlargedPage({ image, turns, close }: Props): JSX.Element {
  const canvas = useRef<HTMLCanvasElement>(null);
  const [isZoomed, setZoomed] = useState(false);
  useLayoutEffect(() => {
    const drawn = canvas.current!;
    drawTurned(drawn, image, turns);
    return () => drawn.width = 0; // Safari limits the total memory of all canvases, and frees them late
  }, []);
  const toggleZoom = () => setZoomed(!isZoomed);
  return (
    <form class={`enlarged-page ${isZoomed ? "zoomed" : ""}`}>
      <header>
        <h2>{image.alt}</h2>
      </header>
      <div class="page-view" tabIndex={0} role="img" aria-label={image.alt} onClick={toggleZoom}>
        <canvas ref={canvas} />
      </div>
      <footer>
        <button type="button" class="button" onClick={toggleZoom}>
          <Icon name={isZoomed ? "minus" : "plus"} />
          {t(isZoomed ? "Zoom out" : "Zoom in")}
        </button>
        <button type="button" class="button main" onClick={() => close()}>{t("Close")}</button>
      </footer>
    </form>
  );
}

/** Use a canvas, because an image that's turned with CSS keeps its old size in the layout and can't be scrolled. */
function drawTurned(canvas: HTMLCanvasElement, image: HTMLImageElement, turns: number): void {
  const { naturalWidth: width, naturalHeight: height } = image;
  [canvas.width, canvas.height] = turns % 2 ? [height, width] : [width, height];
  const context = canvas.getContext("2d")!;
  context.translate(canvas.width / 2, canvas.height / 2);
  context.rotate(turns * Math.PI / 2);
  context.drawImage(image, -width / 2, -height / 2);
}
