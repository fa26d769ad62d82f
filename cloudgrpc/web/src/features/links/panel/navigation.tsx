/** The panel's navigation stack: each view replaces the last in one dialog, and Back returns to it. */
import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useId, useLayoutEffect, useRef } from "preact/hooks";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { t } from "../../../lib/language.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { FieldError, IconButton } from "../../../ui/parts.tsx";

interface StackedView {
  id: number;
  element: JSX.Element;
  close: () => void;
}

const views = signal<StackedView[]>([]);
let lastViewId = 0;
let closeDialog = () => {};

/** Like `openDialog`, but if the panel is already open, show the view in it. */
export function showView<T = void>(render: (close: (result?: T) => void) => JSX.Element): Promise<T | undefined> {
  return new Promise((resolve) => {
    const id = ++lastViewId;
    const close = (result?: T) => {
      views.value = views.value.filter((view) => view.id !== id);
      if (!views.value.length) closeDialog();
      resolve(result);
    };
    views.value = [...views.value, { id, element: render(close), close: () => close() }];
    if (views.value.length > 1) return;
    openDialog((close) => {
      closeDialog = close;
      return <ViewStack />;
    });
  });
}

export function closePanel(): void {
  for (const view of views.value) view.close();
}

function goBack(): void {
  // Leaving a field saves its value.
  if (document.activeElement instanceof HTMLInputElement) document.activeElement.blur();
  views.value.at(-1)?.close();
}

function ViewStack(): JSX.Element {
  const stack = useRef<HTMLDivElement>(null);
  const lastFocused = useRef(new Map<number, HTMLElement>());
  const topId = views.value.at(-1)?.id ?? 0;
  useLayoutEffect(() => {
    const dialog = stack.current!.closest("dialog")!;
    dialog.classList.add("panel-dialog");
    // Android's Back button cancels the dialog. The browser doesn't let us prevent that twice in a row.
    const cancel = (event: Event) => {
      if (event.target !== dialog) return;
      event.preventDefault();
      event.stopPropagation();
      goBack();
      if (!event.cancelable) closePanel();
    };
    document.addEventListener("cancel", cancel, true);
    // The browser's own Back button changes the page behind the panel.
    const leave = () => {
      goBack();
      closePanel();
    };
    addEventListener("popstate", leave);
    return () => {
      document.removeEventListener("cancel", cancel, true);
      removeEventListener("popstate", leave);
    };
  }, []);
  useLayoutEffect(() => {
    const view = stack.current!.lastElementChild;
    const title = view?.querySelector("h2");
    if (!view || !title) return;
    title.id ||= `view-${topId}`;
    view.closest("dialog")!.setAttribute("aria-labelledby", title.id);
    const opener = lastFocused.current.get(topId);
    (opener?.isConnected ? opener : view.querySelector("textarea") ?? title).focus();
  }, [topId]);
  const goBackOnEscape = (event: KeyboardEvent) => {
    if (event.key !== "Escape") return;
    event.preventDefault();
    event.stopPropagation();
    goBack();
  };
  // Earlier views stay mounted, so they keep what the user typed.
  return (
    <div ref={stack} class="panel-views" onKeyDown={goBackOnEscape}>
      {views.value.map(({ id, element }) => (
        <div
          key={id}
          class="share-panel"
          hidden={id !== topId}
          onFocusIn={({ target }) => lastFocused.current.set(id, target as HTMLElement)}
        >
          {element}
        </div>
      ))}
    </div>
  );
}

interface Props {
  title: ComponentChildren;
  subtitle?: ComponentChildren;
  footer?: ComponentChildren;
  error?: unknown;
  /** Fill a phone's screen, so that the view doesn't jump while a list is filtered. */
  isTall?: boolean;
  children: ComponentChildren;
}

export function View({ title, subtitle, footer, error, isTall, children }: Props): JSX.Element {
  const errorId = useId();
  return (
    <>
      <header>
        {views.value.length > 1 && <IconButton icon="back" name={t("Back")} onClick={goBack} />}
        <h2 tabIndex={-1} autofocus>
          {title} {subtitle && <small>{typeof subtitle === "string" ? withoutMarks(subtitle) : subtitle}</small>}
        </h2>
        <IconButton icon="close" name={t("Close")} onClick={closePanel} />
      </header>
      <div class={isTall ? "body tall" : "body"}>{children}</div>
      {!!(footer || error) && <footer>{!!error && <FieldError id={errorId} error={error} />}{footer}</footer>}
    </>
  );
}
