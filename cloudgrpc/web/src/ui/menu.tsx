/** A popup menu shown next to its target. On a phone, it's a bottom sheet. */
import { Fragment, type JSX, type TargetedKeyboardEvent } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { fold } from "../lib/collation.ts";
import { showOverlay } from "./overlays.ts";
import { Icon } from "./parts.tsx";

export interface MenuItem {
  icon: string;
  text: string;
  run: () => void;
  /** The keyboard shortcut, such as F2. */
  key?: string | undefined;
  /** Only set for an item that is a switch. */
  isChecked?: boolean;
  /** A second line. */
  hint?: string | undefined;
  isDangerous?: boolean;
}
/** A group of items. Groups are separated by dividers. */
export type MenuGroup = MenuItem[];
export interface Point {
  x: number;
  y: number;
}

const VIEWPORT_MARGIN = 8;
let closeCurrentMenu = () => {};

/** Open a menu at an element or a click position. On a phone, `title` is shown above the items. */
export function openMenu(place: Element | Point, name: string, groups: MenuGroup[], title?: JSX.Element): void {
  closeCurrentMenu();
  const before = document.activeElement as HTMLElement | null;
  const remove = showOverlay(
    <Menu place={place} name={name} groups={groups.filter((each) => each.length)} title={title} close={close} />,
  );
  const closeUnasked = () => close();
  addEventListener("resize", closeUnasked);
  addEventListener("popstate", closeUnasked);
  closeCurrentMenu = closeUnasked;

  function close(run?: () => void): void {
    closeCurrentMenu = () => {};
    removeEventListener("resize", closeUnasked);
    removeEventListener("popstate", closeUnasked);
    remove();
    before?.focus({ preventScroll: true });
    run?.();
  }
}

interface Props {
  place: Element | Point;
  name: string;
  groups: MenuGroup[];
  title: JSX.Element | undefined;
  close: (run?: () => void) => void;
}

function Menu({ place, name, groups, title, close }: Props): JSX.Element {
  const menu = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!menu.current) return;
    positionMenu(menu.current, place);
    getMenuItems(menu.current)[0]?.focus({ preventScroll: true });
  }, []);
  return (
    <section aria-label={name}>
      <div
        class="menu-ground"
        onClick={() => close()}
        onWheel={() => close()}
        onContextMenu={(event) => {
          event.preventDefault();
          close();
        }}
      />
      <div
        ref={menu}
        class="menu"
        role="menu"
        aria-label={name}
        onKeyDown={(event) => handleMenuKey(event, close)}
        onContextMenu={(event) => event.preventDefault()}
      >
        {title && <p role="presentation">{title}</p>}
        {groups.map((group, number) => (
          <Fragment key={number}>
            {number > 0 && <hr />}
            {group.map((item) => (
              <button
                key={item.text + item.hint}
                type="button"
                role={item.isChecked === undefined ? "menuitem" : "menuitemcheckbox"}
                aria-checked={item.isChecked}
                class={item.isDangerous ? "bad" : ""}
                tabIndex={-1}
                onClick={() => close(item.run)}
              >
                <Icon name={item.icon} />
                <span>{item.text}{item.hint && <small>{item.hint}</small>}</span>
                {item.key && <kbd aria-hidden="true">{item.key}</kbd>}
                {item.isChecked !== undefined && <span class="switch" />}
              </button>
            ))}
          </Fragment>
        ))}
      </div>
    </section>
  );
}

function getMenuItems(menu: HTMLElement): HTMLElement[] {
  return [...menu.querySelectorAll<HTMLElement>("[role^=menuitem]")];
}

export function handleMenuKey(event: TargetedKeyboardEvent<HTMLElement>, close: () => void): void {
  const items = getMenuItems(event.currentTarget);
  const at = items.indexOf(document.activeElement as HTMLElement);
  const steps: Record<string, number> = { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: -1 };
  const letter = event.key.length === 1 && event.key !== " " ? fold(event.key) : "";
  if (event.key in steps) items.at(steps[event.key] % items.length)?.focus();
  else if (event.key === "Escape" || event.key === "Tab") close();
  else if (letter) {
    const following = [...items.slice(at + 1), ...items.slice(0, at + 1)];
    following.find((item) => fold(item.textContent ?? "").trim().startsWith(letter))?.focus();
  } else return;
  event.preventDefault();
  event.stopPropagation();
}

/** Position the menu below the element or point, or above it if there isn't enough room. */
function positionMenu(menu: HTMLElement, place: Element | Point): void {
  const { width, height } = menu.getBoundingClientRect();
  const at = place instanceof Element
    ? place.getBoundingClientRect()
    : { left: place.x, right: place.x + width, top: place.y, bottom: place.y };
  // Near the right edge of the screen, right-align the menu with the button.
  const left = at.left + width > innerWidth - VIEWPORT_MARGIN ? at.right - width : at.left;
  const top = at.bottom + height > innerHeight - VIEWPORT_MARGIN ? at.top - height : at.bottom;
  menu.style.left = `${Math.max(VIEWPORT_MARGIN, Math.min(left, innerWidth - width - VIEWPORT_MARGIN))}px`;
  menu.style.top = `${Math.max(VIEWPORT_MARGIN, Math.min(top, innerHeight - height - VIEWPORT_MARGIN))}px`;
}
