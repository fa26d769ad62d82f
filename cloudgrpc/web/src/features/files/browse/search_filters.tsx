/** The folder, type and date filters above the search results. */
import type { JSX } from "preact";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { plural, t } from "../../../lib/language.ts";
import { address, navigate, parse } from "../../../lib/router.ts";
import { serverNow } from "../../../lib/session.ts";
import { openMenu } from "../../../ui/menu.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { folderFromUrl } from "../entries.ts";
import { isFolderList } from "./listing.ts";
import { searchUrl } from "./search_urls.ts";

/** A filter's value in the URL, and its label. */
type Option = [value: string, text: string];

export function SearchFilters(): JSX.Element {
  const types: Option[] = [
    ["", t("Any type")],
    ["folder", t("Folders")],
    ["document", t("Documents")],
    ["pdf", t("PDFs")],
    ["spreadsheet", t("Spreadsheets")],
    ["presentation", t("Presentations")],
    ["image", t("Photos")],
    ["video", t("Videos")],
    ["audio", t("Audio")],
    ["archive", t("Archives")],
  ];
  const thisYear = new Date(serverNow()).getFullYear();
  const years = [thisYear, thisYear - 1].map(String);
  const dates: Option[] = [
    ["", t("Any date")],
    ["1d", t("Last 24 hours")],
    ...[7, 30].map((n): Option => [`${n}d`, t(plural("Last {n} day", "Last {n} days"), { n })]),
    ...years.map((year): Option => [year, year]),
    [`before-${years[1]}`, t("Before {year}", { year: years[1] })],
  ];
  const from = address.value.query.get("from") ?? "";
  const folder = folderFromUrl(parse(from)).names.at(-1);
  const places: Option[] = [
    ["", t("All folders")],
    ["1", folder ? t("Only in “{folder}”", { folder: withoutMarks(folder) }) : t("Only in this shared folder")],
  ];
  return (
    <div class="chips filters">
      {isFolderList(from) && <Filter name="here" title={t("Where to search")} options={places} />}
      <Filter name="type" title={t("Type")} options={types} />
      <Filter name="date" title={t("Modified")} options={dates} />
    </div>
  );
}

function Filter(
  { name, title, options }: { name: "here" | "type" | "date"; title: string; options: Option[] },
): JSX.Element {
  const { query } = address.value;
  const chosen = query.get(name) ?? "";
  const items = options.map(([value, text]) => ({
    icon: value === chosen ? "check" : "",
    text,
    run: () => navigate(searchUrl(query, { [name]: value }), { replace: true }),
  }));
  return (
    <button
      type="button"
      class={chosen ? "button is-set" : "button"}
      aria-haspopup="menu"
      onClick={(event) => openMenu(event.currentTarget, title, [items])}
    >
      <span>{options.find(([value]) => value === chosen)?.[1] ?? chosen}</span>
      <Icon name="down" class="s" />
    </button>
  );
}
