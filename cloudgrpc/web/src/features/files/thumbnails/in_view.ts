/** Detect elements that stay in view for a short time. Elements that appear together are reported together. */
import type { RefObject } from "preact";
import { useEffect, useState } from "preact/hooks";

const LINGER_MS = 120; // don't load pictures that are only scrolled past

// Preload margin, kept small because thumbnails use data.
const PRELOAD_MARGIN = "100px 0px";

const callbacks = new WeakMap<Element, () => void>();
const lastChanges = new WeakMap<Element, IntersectionObserverEntry>();
let observer: IntersectionObserver | undefined;

export function useWasInView(ref: RefObject<Element | null>): boolean {
  const [wasInView, setWasInView] = useState(false);
  useEffect(() => {
    if (wasInView) return;
    const element = ref.current!;
    callbacks.set(element, () => setWasInView(true));
    observer ??= new IntersectionObserver(reportLingering, { rootMargin: PRELOAD_MARGIN });
    observer.observe(element);
    return () => {
      observer!.unobserve(element);
      callbacks.delete(element);
    };
  }, [wasInView]);
  return wasInView;
}

function reportLingering(changes: IntersectionObserverEntry[]): void {
  for (const change of changes) lastChanges.set(change.target, change);
  setTimeout(() => {
    for (const change of changes) {
      if (change.isIntersecting && lastChanges.get(change.target) === change) callbacks.get(change.target)?.();
    }
  }, LINGER_MS);
}
