/** A picture that wheel, double click and two fingers enlarge. A swipe goes to its neighbour. */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { FIT, maxScaleOf, moved, type Point, type Sizes, zoomed } from "./zoom.ts";

interface Props {
  src: string;
  name: string;
  step: (by: number) => void;
  onError: () => void;
}

const SWIPE_PX = 60;

export function Picture({ src, name, step, onError }: Props): JSX.Element {
  const [stage, image] = [useRef<HTMLDivElement>(null), useRef<HTMLImageElement>(null)];
  const [zoom, setZoom] = useState(FIT);
  const fingers = useRef(new Map<number, Point>()).current;
  const swipeFrom = useRef<number | undefined>(undefined);

  const sizes = (): Sizes => {
    const { width, height, naturalWidth } = image.current!;
    const { clientWidth: stageWidth, clientHeight: stageHeight } = stage.current!;
    return { width, height, stageWidth, stageHeight, maxScale: maxScaleOf(naturalWidth, width) };
  };
  const pointOf = ({ clientX, clientY }: MouseEvent): Point => {
    const { left, top, width, height } = stage.current!.getBoundingClientRect();
    return { x: clientX - left - width / 2, y: clientY - top - height / 2 };
  };
  const enlarge = (factor: number, at: Point) => setZoom((last) => zoomed(last, factor, at, sizes()));
  const down = (event: PointerEvent) => {
    if (event.button) return;
    stage.current!.setPointerCapture(event.pointerId);
    fingers.set(event.pointerId, pointOf(event));
    swipeFrom.current = fingers.size === 1 && zoom.scale === 1 ? event.clientX : undefined;
  };
  const move = (event: PointerEvent) => {
    const [from, to] = [fingers.get(event.pointerId), pointOf(event)];
    if (!from) return;
    const other = [...fingers.values()].find((point) => point !== from);
    fingers.set(event.pointerId, to);
    if (other) enlarge(distance(to, other) / distance(from, other), other);
    else setZoom((last) => moved(last, to.x - from.x, to.y - from.y, sizes()));
  };
  const up = (event: PointerEvent) => {
    const way = (swipeFrom.current ?? event.clientX) - event.clientX;
    if (fingers.delete(event.pointerId) && Math.abs(way) > SWIPE_PX) step(Math.sign(way));
  };
  const wheel = (event: WheelEvent) => {
    event.preventDefault();
    enlarge(2 ** (-event.deltaY / 300), pointOf(event));
  };

  return (
    <div
      ref={stage}
      class={`zoom ${zoom.scale > 1 ? "enlarged" : ""}`}
      onPointerDown={down}
      onPointerMove={move}
      onPointerUp={up}
      onPointerCancel={(event) => fingers.delete(event.pointerId)}
      onWheel={wheel}
      onDblClick={(event) => zoom.scale > 1 ? setZoom(FIT) : enlarge(2.5, pointOf(event))}
    >
      <img
        ref={image}
        src={src}
        alt={name}
        draggable={false}
        onError={onError}
        style={{ transform: `translate(${zoom.x}px, ${zoom.y}px) scale(${zoom.scale})` }}
      />
    </div>
  );
}

function distance(one: Point, other: Point): number {
  return Math.max(1, Math.hypot(one.x - other.x, one.y - other.y));
}
