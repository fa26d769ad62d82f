/** Swipe over the viewer to go to the next or previous file. The content follows the finger during the swipe. */
import { useRef, useState } from "preact/hooks";

const SWIPE_PX = 60;
const TAP_PX = 8;
const CONTROLS_PX = 80; // height of a video's controls, where dragging seeks instead of swiping

/** Return the horizontal drag offset and the pointer handlers. `tapped` is called when a picture is tapped. */
export function useSwiping(step: (by: number) => void, tapped: () => void) {
  const [pulled, setPulled] = useState(0);
  const from = useRef<PointerEvent | undefined>(undefined);
  const end = () => {
    from.current = undefined;
    setPulled(0);
  };
  const handlers = {
    onPointerDown(event: PointerEvent): void {
      const target = event.target as Element;
      const isSeeking = target.matches("video") && event.clientY > target.getBoundingClientRect().bottom - CONTROLS_PX;
      const isTaken = isSeeking || target.closest(".enlarged, audio, .reading, button, a");
      const isMeant = event.pointerType === "touch" || target.closest(".zoom");
      end(); // a second finger pinches
      if (event.isPrimary && !event.button && isMeant && !isTaken) from.current = event;
    },
    onPointerMove(event: PointerEvent): void {
      if (from.current) setPulled(event.clientX - from.current.clientX);
    },
    onPointerUp({ clientX, clientY, pointerType, target }: PointerEvent): void {
      if (!from.current) return;
      const [x, y] = [from.current.clientX - clientX, from.current.clientY - clientY];
      end();
      if (Math.abs(x) > SWIPE_PX) step(Math.sign(x));
      else if (Math.hypot(x, y) < TAP_PX && pointerType === "touch" && (target as Element).closest(".zoom")) tapped();
    },
    onPointerCancel: end,
  };
  return { pulled, handlers };
}
