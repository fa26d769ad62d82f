/** Zoom and pan calculations for pictures. All lengths are in CSS pixels. */

export interface Zoom {
  /** At scale 1, the whole picture fits in the stage, which is the area that it's displayed in. */
  scale: number;
  /** Offset of the picture's centre from the stage's centre. */
  x: number;
  y: number;
}
export interface Point {
  x: number;
  y: number;
}
export interface Sizes {
  /** The picture's size at scale 1. */
  width: number;
  height: number;
  stageWidth: number;
  stageHeight: number;
  maxScale: number;
}

export const FIT: Zoom = { scale: 1, x: 0, y: 0 };

/** Zoom by `factor`, keeping `point` (relative to the stage's centre) fixed. */
export function zoomBy(zoom: Zoom, factor: number, point: Point, sizes: Sizes): Zoom {
  const scale = Math.min(Math.max(zoom.scale * factor, 1), sizes.maxScale);
  const ratio = scale / zoom.scale;
  return clampToStage(
    { scale, x: point.x - (point.x - zoom.x) * ratio, y: point.y - (point.y - zoom.y) * ratio },
    sizes,
  );
}

export function panBy(zoom: Zoom, x: number, y: number, sizes: Sizes): Zoom {
  return clampToStage({ scale: zoom.scale, x: zoom.x + x, y: zoom.y + y }, sizes);
}

/** Limit panning so that the picture covers the stage, or is centred along an axis where it's smaller. */
function clampToStage({ scale, x, y }: Zoom, { width, height, stageWidth, stageHeight }: Sizes): Zoom {
  return { scale, x: clamp(x, (width * scale - stageWidth) / 2), y: clamp(y, (height * scale - stageHeight) / 2) };
}

function clamp(value: number, max: number): number {
  return max <= 0 ? 0 : Math.min(Math.max(value, -max), max);
}

/** Return the maximum useful scale: enough for twice the picture's natural size, and at least 4. */
export function getMaxScale(naturalWidth: number, width: number): number {
  return Math.max(4, 2 * naturalWidth / Math.max(width, 1));
}
