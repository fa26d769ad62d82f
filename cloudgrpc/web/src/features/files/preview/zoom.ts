/** Where a picture is after zooming and moving. All lengths are in CSS pixels. */

export interface Zoom {
  /** 1: the complete picture fits into the stage. */
  scale: number;
  /** From the centre of the stage to the centre of the picture. */
  x: number;
  y: number;
}
export interface Point {
  x: number;
  y: number;
}
export interface Sizes {
  /** The picture at scale 1. */
  width: number;
  height: number;
  stageWidth: number;
  stageHeight: number;
  /** The largest scale. */
  maxScale: number;
}

export const FIT: Zoom = { scale: 1, x: 0, y: 0 };

/** Enlarge by a factor. What is at `point`, seen from the centre of the stage, stays there. */
export function zoomed(zoom: Zoom, factor: number, point: Point, sizes: Sizes): Zoom {
  const scale = Math.min(Math.max(zoom.scale * factor, 1), sizes.maxScale);
  const ratio = scale / zoom.scale;
  return within({ scale, x: point.x - (point.x - zoom.x) * ratio, y: point.y - (point.y - zoom.y) * ratio }, sizes);
}

export function moved(zoom: Zoom, x: number, y: number, sizes: Sizes): Zoom {
  return within({ scale: zoom.scale, x: zoom.x + x, y: zoom.y + y }, sizes);
}

/** Keep the edges of the picture outside the stage, or its centre in the middle where it is smaller. */
function within({ scale, x, y }: Zoom, { width, height, stageWidth, stageHeight }: Sizes): Zoom {
  return { scale, x: clamp(x, (width * scale - stageWidth) / 2), y: clamp(y, (height * scale - stageHeight) / 2) };
}

function clamp(value: number, max: number): number {
  return max <= 0 ? 0 : Math.min(Math.max(value, -max), max);
}

/** How far enlarging is useful: to twice the picture's own pixels, but at least four times. */
export function maxScaleOf(naturalWidth: number, width: number): number {
  return Math.max(4, 2 * naturalWidth / Math.max(width, 1));
}
