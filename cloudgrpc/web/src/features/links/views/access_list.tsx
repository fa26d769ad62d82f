/** The Share dialog's list of everyone who has access to the item, directly or indirectly. */
import type { JSX } from "preact";
import { plural, t } from "../../../lib/language.ts";
import type { Loaded } from "../../../lib/loading.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";
import type { Shareable } from "../links.ts";
import type { ItemLinks } from "./item_links.ts";
import { PeopleList } from "./people.tsx";

interface Props {
  file: Shareable;
  links: ItemLinks;
  shares: Loaded<ShareEntry[]>;
  /** Whether to list each person with their permission, rather than count them. */
  listsPeople: boolean;
}

export function AccessList({ file, links, shares, listsPeople }: Props): JSX.Element | null {
  // A link that has reached its limit or expired is listed in its tab, but gives no one access.
  const working = Object.values(links.byWay).flat().filter(({ state }) => state === "active");
  const has = (...kinds: string[]) => working.some(({ access = "" }) => kinds.includes(access));
  const n = shares.data?.length ?? 0;
  const rows = [
    has("upload")
      ? ["link", t("Anyone with the link can download and upload")]
      : has("read") && ["link", t("Anyone with the link can download")],
    has("drop") && ["upload", t("Anyone with the file request link can upload")],
    has("join_read", "join_write") && ["link", t("Anyone with the invitation link can join")],
    links.preview.isSharedIndirectly && ["folder", t("Anyone who can open a folder or album that contains it")],
    n > 0 && !listsPeople && ["people", t(plural("{n} person you invited", "{n} people you invited"), { n })],
  ].filter((row) => !!row);
  const isPrivate = !rows.length && !n;
  // The files of an album or a selection may each be shared in other ways, so "Only you" could be wrong.
  if (isPrivate && !file.fileId) return null;
  return (
    <section class="access">
      <h3>{t("Who has access")}</h3>
      <ul>
        {(isPrivate ? [["person", t("Only you")]] : rows).map(([icon, text]) => (
          <li key={text}>
            <Icon name={icon} />
            {text}
          </li>
        ))}
      </ul>
      {listsPeople && <PeopleList fileId={file.fileId!} shares={shares} />}
    </section>
  );
}
