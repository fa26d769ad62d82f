/** A link that navigates within the web app. */
import type { JSX, TargetedMouseEvent } from "preact";
import { navigate } from "../lib/router.ts";

/** Ctrl-click, Shift-click and middle-click keep their usual browser behaviour. */
export function Link({ href, onClick, ...rest }: JSX.IntrinsicElements["a"] & { href: string }): JSX.Element {
  const follow = (event: TargetedMouseEvent<HTMLAnchorElement>) => {
    onClick?.(event);
    if (event.defaultPrevented || event.button || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) {
      return;
    }
    event.preventDefault();
    navigate(href);
  };
  return <a href={href} onClick={follow} {...rest} />;
}
