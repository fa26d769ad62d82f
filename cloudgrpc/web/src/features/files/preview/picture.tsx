/** Image viewer with wheel, double-click and pinch zoom. Shows the thumbnail immediately, then the preview. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { isOnline } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { cachedUrlIfOffline } from "../../../lib/offline.ts";
import { contentUrl, type Entry, pictureUrl } from "../entries.ts";
import { useThumbnail } from "../thumbnails/thumbnail.ts";
import { isBrowserSupported, isSmall } from "./views.ts";
import { FIT, getMaxScale, panBy, type Point, type Sizes, zoomBy } from "./zoom.ts";

interface Props {
  entry: Entry;
  /** Fallback for when there is no preview and the original is large and hasn't been requested yet. */
  unasked: (ask: () => void) => JSX.Element;
  onError: () => void;
}
type Source = "thumbnail" | "preview" | "original";

const MAX_PREVIEW_SCALE = 1.5; // zooming beyond this scale loads the original

export function Picture({ entry, unasked, onError }: Props): JSX.Element {
  const [stage, frame] = [useRef<HTMLDivElement>(null), useRef<HTMLDivElement>(null)];
  const [zoom, setZoom] = useState(FIT);
  const [isAsked, setAsked] = useState(false);
  const [loaded, setLoaded] = useState<Partial<Record<Source, boolean>>>({});
  const [natural, setNatural] = useState({ width: 0, height: 0 });
  const fingers = useRef(new Map<number, Point>()).current;
  // Retry images that failed to load while offline.
  useLayoutEffect(() => setLoaded((last) => Object.fromEntries(Object.entries(last).filter(([, is]) => is))), [
    isOnline.value,
  ]);

  const { media } = entry;
  const thumbnail = useThumbnail(entry.id, entry.version, !!media?.hasPreview);
  const hasThumbnail = !!media?.hasPreview && thumbnail !== "" && loaded.thumbnail !== false;
  const { width, height } = media?.width ? media : natural;
  const hasPreview = !!media?.hasPreview && loaded.preview !== false;
  const isEnough = entry.offline?.hasOriginal ?? (isSmall(entry) && (isBrowserSupported(entry) || !hasPreview));
  const wantsOriginal = (isAsked || isEnough) && loaded.original !== false;
  const sources = [
    hasThumbnail && !loaded.preview && !loaded.original && "thumbnail",
    hasPreview && !(isEnough && wantsOriginal) && !loaded.original && "preview",
    wantsOriginal && "original",
  ].filter(Boolean) as Source[];
  if (!sources.length) return unasked(() => setAsked(true));

  const handleLoadEnd = (source: Source, { naturalWidth: width, naturalHeight: height }: HTMLImageElement) => {
    setLoaded((last) => ({ ...last, [source]: width > 0 }));
    if (width && source !== "thumbnail") setNatural({ width, height });
    if (!width && source === "original" && !hasPreview) onError();
    if (!width && source === "preview" && loaded.original === false) onError();
  };
  const sizes = (): Sizes => {
    const { clientWidth, clientHeight } = frame.current!;
    const { clientWidth: stageWidth, clientHeight: stageHeight } = stage.current!;
    return {
      width: clientWidth,
      height: clientHeight,
      stageWidth,
      stageHeight,
      maxScale: getMaxScale(width, clientWidth),
    };
  };
  const toStagePoint = ({ clientX, clientY }: MouseEvent): Point => {
    const { left, top, width, height } = stage.current!.getBoundingClientRect();
    return { x: clientX - left - width / 2, y: clientY - top - height / 2 };
  };
  const enlarge = (factor: number, at: Point) => {
    if (zoom.scale * factor > MAX_PREVIEW_SCALE && !entry.offline && isBrowserSupported(entry)) setAsked(true);
    setZoom((last) => zoomBy(last, factor, at, sizes()));
  };
  const handlePointerDown = (event: PointerEvent) => {
    if (event.button) return;
    stage.current!.setPointerCapture(event.pointerId);
    fingers.set(event.pointerId, toStagePoint(event));
  };
  const handlePointerMove = (event: PointerEvent) => {
    const [from, to] = [fingers.get(event.pointerId), toStagePoint(event)];
    if (!from) return;
    const other = [...fingers.values()].find((point) => point !== from);
    fingers.set(event.pointerId, to);
    if (other) enlarge(distance(to, other) / distance(from, other), other);
    else setZoom((last) => panBy(last, to.x - from.x, to.y - from.y, sizes()));
  };
  const handlePointerUp = (event: PointerEvent) => fingers.delete(event.pointerId);
  const handleWheel = (event: WheelEvent) => {
    event.preventDefault();
    enlarge(2 ** (-event.deltaY / 300), toStagePoint(event));
  };

  const main = sources.findLast((source) => loaded[source]) ?? sources.at(-1);
  const backdrop = thumbnail && sources.includes("thumbnail") ? `url("${thumbnail}")` : "none";
  const urls = { thumbnail, preview: pictureUrl(entry, "preview"), original: cachedUrlIfOffline(contentUrl(entry)) };
  return (
    <>
      <div
        ref={stage}
        class={`zoom ${zoom.scale > 1 ? "enlarged" : ""}`}
        onPointerDown={handlePointerDown}
        onPointerMove={handlePointerMove}
        onPointerUp={handlePointerUp}
        onPointerCancel={handlePointerUp}
        onWheel={handleWheel}
        onDblClick={(event) => zoom.scale > 1 ? setZoom(FIT) : enlarge(2.5, toStagePoint(event))}
      >
        <div
          ref={frame}
          class="frame"
          style={{
            "--ratio": width ? width / height : 1,
            "--width": width ? `${width}px` : "100%",
            "--thumbnail": backdrop,
            transform: `translate(${zoom.x}px, ${zoom.y}px) scale(${zoom.scale})`,
          }}
        >
          {sources.filter((source) => urls[source]).map((source) => (
            <img
              key={source}
              src={urls[source]}
              alt={source === main ? entry.name : ""}
              draggable={false}
              onLoad={(event) => handleLoadEnd(source, event.currentTarget)}
              onError={(event) => handleLoadEnd(source, event.currentTarget)}
            />
          ))}
        </div>
      </div>
      {loaded.original === undefined && !isEnough && (isOnline.value || !entry.offline) && isBrowserSupported(entry) &&
        (
          <button
            type="button"
            class="button original"
            aria-disabled={isAsked}
            onClick={() => setAsked(true)}
          >
            {t(isAsked ? "Loading original ({size})…" : "View original ({size})", { size: size(entry.size) })}
          </button>
        )}
    </>
  );
}

function distance(one: Point, other: Point): number {
  return Math.max(1, Math.hypot(one.x - other.x, one.y - other.y));
}
