/** Headings, tables and lists shared by the admin console's pages. */
import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { plural, t } from "../../lib/language.ts";
import type { Loaded } from "../../lib/loading.ts";
import { withoutMarks } from "../../lib/direction_marks.ts";
import { Waiting } from "../../ui/loading_states.tsx";
import { Icon } from "../../ui/parts.tsx";
import { useLive } from "../lib/live_updates.ts";
import { ActionButton, ErrorMessage } from "./confirmations.tsx";

/** A page with a title, or a section of a page if `isPart` is set. */
export function Section(
  { title, actions, isPart, children }: {
    title: string;
    actions?: ComponentChildren;
    isPart?: boolean;
    children: ComponentChildren;
  },
): JSX.Element {
  return (
    <section class={isPart ? "stack near" : "stack"}>
      <div class="head">
        {isPart ? <h2>{title}</h2> : <h1 class="title">{title}</h1>}
        <span class="buttons">{actions}</span>
      </div>
      {children}
    </section>
  );
}

/** A table column. With the class "titled", each cell repeats the column's title when the table is narrow. */
export type Column<T> = [title: string, cell: (row: T) => ComponentChildren, style?: string];

/** A responsive table. It needs explicit ARIA roles because narrow tables are laid out as blocks. */
export function Table<T>({ rows = [], id, columns }: { rows?: T[]; id: keyof T; columns: Column<T>[] }): JSX.Element {
  if (!rows.length) return <EmptyMessage />;
  return (
    <table class="table" role="table">
      <thead role="rowgroup">
        <tr role="row">
          {columns.map(([title, , style]) =>
            title
              ? <th key={title} role="columnheader" scope="col" class={style}>{title}</th>
              : <td key="" role="cell" />
          )}
        </tr>
      </thead>
      <tbody role="rowgroup">
        {rows.map((row) => (
          <tr key={row[id]} role="row">
            <th role="rowheader" scope="row">{columns[0][1](row)}</th>
            {columns.slice(1).map(([title, cell, style]) => (
              <td
                key={title}
                role="cell"
                class={style}
                data-label={title && style?.includes("titled") ? title : undefined}
              >
                {cell(row)}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function EmptyMessage(): JSX.Element {
  return <p class="small quiet">{t("Nothing to show.")}</p>;
}

/** Render periodically reloaded data. Errors appear above the last data that loaded successfully. */
export function Live<T>({ of, children }: { of: Loaded<T>; children: (data: T) => ComponentChildren }): JSX.Element {
  return (
    <>
      <ErrorMessage error={of.error} />
      {of.data !== undefined ? children(of.data) : !of.error && <Waiting />}
    </>
  );
}

interface PagedListProps<T> {
  read: (pageToken: string) => Promise<T>;
  filter?: unknown;
  children: (page: T) => ComponentChildren;
}

/** A paginated list. Changing the filter goes back to the first page. */
export function PagedList<T extends { nextPageToken?: string }>(
  { read, filter = "", children }: PagedListProps<T>,
): JSX.Element {
  const key = JSON.stringify(filter);
  const [turned, setTurned] = useState({ key, tokens: [""] });
  const tokens = turned.key === key ? turned.tokens : [""];
  const page = useLive(() => read(tokens[0]), [key, tokens[0]]);
  const next = page.data?.nextPageToken;
  return (
    <>
      <Live of={page}>{children}</Live>
      <p class="buttons">
        {tokens.length > 1 && (
          <ActionButton
            needs="view"
            name={t("Previous")}
            run={() => setTurned({ key, tokens: tokens.slice(1) })}
          />
        )}
        {!!next && (
          <ActionButton
            needs="view"
            name={t("Next")}
            run={() => setTurned({ key, tokens: [next, ...tokens] })}
          />
        )}
      </p>
    </>
  );
}

/** A list of names and values. Pairs with an empty value are omitted. */
export function KeyValueList(
  { of, class: style = "pairs" }: { of: [string, ComponentChildren][]; class?: "pairs" | "sums" },
): JSX.Element {
  return (
    <dl class={style}>
      {of.map(([name, value]) =>
        !!value && (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        )
      )}
    </dl>
  );
}

/** A row in an `.items` list. Pass its buttons as children. */
export function Item(
  { icon, tone = "", title, text, children }: {
    icon: string;
    tone?: string;
    title: string;
    text?: ComponentChildren;
    children?: ComponentChildren;
  },
): JSX.Element {
  return (
    <li>
      <Icon name={icon} class={tone && `${tone}-ink`} />
      <div>
        <b>{title}</b>
        <small>{text}</small>
      </div>
      <span class="buttons">{children}</span>
    </li>
  );
}

export function Badge({ of: [words, tone] }: { of: [string, string] }): JSX.Element {
  return <span class={`badge ${tone}`}>{words}</span>;
}

/** A truncated list of names, ending in "and N more". `all` is the total count. */
export function TruncatedList({ names = [], all = 0 }: { names?: string[]; all?: number }): JSX.Element {
  return (
    <ul class="plain-list small">
      {names.map((name) => <li key={name}>{withoutMarks(name)}</li>)}
      {all > names.length && <li>{t(plural("and {n} more", "and {n} more"), { n: all - names.length })}</li>}
    </ul>
  );
}
