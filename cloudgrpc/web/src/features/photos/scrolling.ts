/** Track the timeline's scroll position, and preserve it across reloads, new photos and resizing. */
import type { RefObject } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { address, navigate } from "../../lib/router.ts";
import { type Month, selection } from "../files/index.ts";
import { anchorAt, anchorOffset, computeLayout, type Layout, type ScrollAnchor } from "./layout.ts";

export interface Scrolling {
  layout: Layout;
  /** The vertical offset in the layout at which headings stick. */
  y: number;
  /** The height of the screen below `y`. */
  screen: number;
  jump: (y: number) => void;
}

const HEADING_REM = 3;
const URL_DEBOUNCE_MS = 300; // browsers reject URL updates on every frame

/** The scroll position at the time a photo was opened, or undefined for the top of the page. */
let savedAnchor: ScrollAnchor | undefined;

export function useScrolling(body: RefObject<HTMLElement | null>, months: Month[], path: string): Scrolling {
  const [{ width, heading, y, screen }, setView] = useState({ width: 0, heading: 0, y: 0, screen: 0 });
  const layout = useMemo(() => computeLayout(months, width, heading), [months, width, heading]);
  const isBack = months.some(({ entries }) => entries.some(({ id }) => id === selection.peek().current));
  const place = useRef(isBack ? savedAnchor : undefined);
  const written = useRef(isBack ? path : "");
  const timer = useRef(0);

  const getCoveredHeight = () => parseFloat(getComputedStyle(body.current!).scrollMarginTop);
  const getScrollOffset = () => getCoveredHeight() - body.current!.getBoundingClientRect().top;
  const measure = () => {
    const heading = HEADING_REM * parseFloat(getComputedStyle(document.documentElement).fontSize);
    setView({
      width: body.current!.clientWidth,
      heading,
      y: getScrollOffset(),
      screen: innerHeight - getCoveredHeight(),
    });
  };
  const jump = (to: number) => scrollBy(0, Math.round(to - getScrollOffset()));

  useLayoutEffect(() => {
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(body.current!);
    // When a row above the timeline appears or disappears, the timeline moves and its parent's height changes.
    observer.observe(body.current!.parentElement!);
    addEventListener("resize", measure);
    return () => {
      clearTimeout(timer.current);
      observer.disconnect();
      removeEventListener("resize", measure);
    };
  }, []);
  const { path: asked, query } = address.value;
  useLayoutEffect(() => {
    if (!width) return;
    if (asked !== written.current) {
      const month = query.get("month");
      place.current = month ? { month, skip: Math.max(0, Number(query.get("skip")) || 0) } : undefined;
      if (!month) scrollTo(0, 0);
    }
    written.current = asked;
    savedAnchor = place.current;
    if (place.current) jump(anchorOffset(layout, place.current));
    measure();
  }, [asked, width, layout.height, layout.sections.length]);
  useLayoutEffect(() => {
    const handleScroll = () => {
      if (!width || address.peek().place !== "photos") return;
      savedAnchor = place.current = getScrollOffset() > 0 ? anchorAt(layout, getScrollOffset()) : undefined;
      measure();
      clearTimeout(timer.current);
      timer.current = self.setTimeout(write, URL_DEBOUNCE_MS);
    };
    const write = () => {
      const { month, skip } = place.current ?? { skip: 0 };
      const separator = path.includes("?") ? "&" : "?";
      written.current = month ? `${path}${separator}month=${month}&skip=${+skip.toFixed(2)}` : path;
      navigate(written.current, { replace: true });
    };
    addEventListener("scroll", handleScroll);
    return () => removeEventListener("scroll", handleScroll);
  }, [layout]);
  return { layout, y, screen, jump };
}
