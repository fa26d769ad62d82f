/** The Share dialog's list of everyone who has access to the item, and where each access comes from. */
import type { JSX } from "preact";
import { formatList } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { Loaded } from "../../../lib/loading.ts";
import type { AccessGrant, Audience } from "../../../lib/rpc_types.ts";
import { isOnline } from "../../../lib/api.ts";
import { RefreshError } from "../../../ui/loading_states.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { formatPerson, hasReaders, listReaders } from "../../files/index.ts";
import { isWorking, type Shareable } from "../links.ts";
import type { Access } from "./access.ts";
import type { ItemLinks } from "./item_links.ts";
import { PeopleList } from "./people.tsx";
import { describeState } from "./summary.ts";

interface Props {
  file: Shareable;
  links: ItemLinks;
  access: Loaded<Access>;
  /** Whether the item's own members can be changed here. */
  editsPeople: boolean;
}

interface Row {
  icon: string;
  text: string;
  details?: string;
}

export function AccessList({ file, links, access, editsPeople }: Props): JSX.Element | null {
  if (access.error || links.loaded.error || !isOnline.value) {
    return (
      <section class="access">
        <h3>{t("Who has access")}</h3>
        <RefreshError retry={() => Promise.all([access.reload(), links.loaded.reload()])} />
      </section>
    );
  }
  const { audience = {}, inside = {} } = access.data!;
  const isDirect = ({ fileId }: AccessGrant) => !!file.albumId || fileId === file.fileId;
  const ownLinkIds = new Set(Object.values(links.byWay).flat().map(({ linkId }) => linkId));
  const rows = (audience.grants ?? [])
    .filter((grant) => !(editsPeople && grant.email && isDirect(grant)))
    .map((grant) =>
      ownLinkIds.has(grant.linkId)
        ? toRow({ ...grant, kind: grant.kind === "album_link" ? "public_link" : grant.kind })
        : toRow(grant, !isDirect(grant) && t("from “{name}”", { name: grant.filename ?? "" }))
    );
  if (Object.values(links.byWay).flat().some((link) => link.access === "drop" && isWorking(link))) {
    rows.push({ icon: "upload", text: t("Anyone with the file request link can upload") });
  }
  if (!hasReaders(audience) && !hasReaders(inside)) {
    // Only the first files of a very large selection are checked.
    if (file.fileId) rows.unshift({ icon: "person", text: t("Only you") });
    if (!rows.length) return null;
  } else if (!hasReaders(audience)) {
    rows.unshift({ icon: "person", text: t("You") });
  }
  const insideRows = (inside.grants ?? []).map((grant) =>
    toRow(grant, t("in “{name}”", { name: grant.filename ?? "" }))
  );
  return (
    <section class="access">
      <h3>{t("Who has access")}</h3>
      <Rows isStale={!!access.isStale} rows={[...rows, ...describeUnlisted(audience)]} />
      {editsPeople && <PeopleList fileId={file.fileId!} access={access} reloadLinks={links.loaded.reload} />}
      {hasReaders(inside) && (
        <>
          <h3>{t("Who has access to items inside")}</h3>
          <Rows isStale={!!access.isStale} rows={[...insideRows, ...describeUnlisted(inside)]} />
        </>
      )}
    </section>
  );
}

/** Stale rows keep their space, so that nothing moves under the user's finger. */
function Rows({ rows, isStale }: { rows: Row[]; isStale: boolean }): JSX.Element {
  const distinct = new Map(rows.map((row) => [`${row.text}\n${row.details}`, row]));
  return (
    <ul style={{ visibility: isStale ? "hidden" : "" }}>
      {[...distinct].map(([key, { icon, text, details }]) => (
        <li key={key}>
          <Icon name={icon} />
          <div>
            <bdi>{text}</bdi>
            {details && <small>{details}</small>}
          </div>
        </li>
      ))}
    </ul>
  );
}

function toRow(grant: AccessGrant, source: string | false = false): Row {
  const { kind, email, canWrite, label, albumName, state } = grant;
  const details = [
    email && t(canWrite ? "can edit" : "can view"),
    kind === "invited" && t("hasn't accepted yet"),
    label,
    albumName && kind === "album_link" && t("album “{name}”", { name: albumName }),
    source,
    describeState(state),
  ].filter(Boolean).join(" · ");
  if (email) return { icon: "person", text: formatPerson(grant), details };
  if (kind === "invitation_link") return { icon: "link", text: t("Anyone with the invitation link can join"), details };
  const text = t(canWrite ? "Anyone with the link can download and upload" : "Anyone with the link can download");
  return { icon: kind === "album_link" ? "album" : "link", text, details };
}

/** The server lists a limited number of grants, but counts them all. */
function describeUnlisted({ people = 0, publicLinks = 0, invitationLinks = 0, grants = [] }: Audience): Row[] {
  const count = (...kinds: string[]) =>
    new Set(grants.filter(({ kind = "" }) => kinds.includes(kind)).map(({ email, linkId }) => email ?? linkId)).size;
  const rest = {
    people: people - count("member", "invited"),
    publicLinks: publicLinks - count("public_link", "album_link"),
    invitationLinks: invitationLinks - count("invitation_link"),
  };
  if (!hasReaders(rest)) return [];
  return [{ icon: "people", text: t("Shared with {who}", { who: formatList(listReaders(rest)) }) }];
}
