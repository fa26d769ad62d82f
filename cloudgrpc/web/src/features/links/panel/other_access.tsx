/** The access that is managed elsewhere: on a folder above the item, on an album, or on something inside it. */
import type { JSX } from "preact";
import { formatList } from "../../../lib/format.ts";
import { plural, t, translate } from "../../../lib/language.ts";
import type { AccessGrant, Audience } from "../../../lib/rpc_types.ts";
import type { Team } from "../../../lib/teams.ts";
import { type AsyncAction, useAsyncAction } from "../../../ui/forms.ts";
import { countPublicLinks, PublicMark } from "../../files/index.ts";
import { hasReaders, listReaders } from "../../files/later.ts";
import { fetchLinks } from "../links.ts";
import { LongList } from "../views/long_list.tsx";
import { describeState, joinDetails } from "../views/summary.ts";
import { SharedItem } from "./item.ts";
import { LINK_KINDS, LinkTile } from "./link_kinds.tsx";
import { describeOffer, listOwnershipChoices } from "./member_row.tsx";
import { showView, View } from "./navigation.tsx";
import { RoleMenu } from "./role_menu.tsx";
import { Button, CurrentAccess, describeRole, FileTile, getAddress, getName, Initials, Row, Tile } from "./rows.tsx";
import { openPanel } from "./opening.ts";

const MAX_NAMES = 3;

export function summariseNames(names: string[]): string {
  const n = names.length - MAX_NAMES;
  return formatList(
    n > 0 ? [...names.slice(0, MAX_NAMES), t(plural("{n} other person", "{n} other people"), { n })] : names,
  );
}

export function groupByEntry(grants: AccessGrant[] = []): AccessGrant[][] {
  const fileIds = new Set(grants.map(({ fileId }) => fileId));
  return [...fileIds].map((fileId) => grants.filter((grant) => grant.fileId === fileId));
}

function isPublic({ kind }: AccessGrant): boolean {
  return kind === "public_link" || kind === "album_link";
}

/** Go to the item or album that has this grant. */
async function openSource(
  { kind, linkId, fileId, filename: name = "", isFolder }: AccessGrant,
  team: Team | undefined,
): Promise<void> {
  const link = kind === "album_link" && (await fetchLinks({ team })).links.find((link) => link.linkId === linkId);
  openPanel(link ? { albumId: link.albumId, name: link.name ?? "", team } : { fileId, name, isFolder, team });
}

function describeAlbum({ albumName: name }: AccessGrant): string {
  return name ? t("Link to the album “{name}”", { name }) : t("Link to an album or selection");
}

export function ParentRows({ item }: { item: SharedItem }): JSX.Element {
  return (
    <>
      {groupByEntry(item.listInherited().filter(({ email }) => email)).map((people) => (
        <Row
          key={people[0].fileId}
          picture={<Tile icon="people" />}
          title={t("Members of “{name}”", { name: people[0].filename ?? "" })}
          status={summariseNames(people.map(getName))}
          open={() => showView(() => <ParentView item={item} source={people[0]} />)}
        />
      ))}
    </>
  );
}

export function InheritedLinkRow(
  { grant, team, work }: { grant: AccessGrant; team: Team | undefined; work: AsyncAction },
): JSX.Element {
  const kind = isPublic(grant) ? "public" : "invitation";
  const source = grant.kind === "album_link"
    ? describeAlbum(grant)
    : t("From “{name}”", { name: grant.filename ?? "" });
  return (
    <Row
      picture={<LinkTile kind={kind} isOn={grant.state === "active"} />}
      title={translate(LINK_KINDS[kind].name)}
      status={joinDetails(source, grant.label, describeState(grant.state))}
      open={() => work.run(() => openSource(grant, team))}
    />
  );
}

function ParentView({ item, source }: { item: SharedItem; source: AccessGrant }): JSX.Element {
  const work = useAsyncAction();
  const name = source.filename ?? "";
  const grants = item.listInherited().filter(({ fileId }) => fileId === source.fileId);
  const renderGrant = (grant: AccessGrant) => {
    if (!grant.email) return <InheritedLinkRow key={grant.linkId} grant={grant} team={item.team} work={work} />;
    const isPending = grant.kind === "invited";
    const status = joinDetails(isPending ? t("Hasn't accepted yet") : getAddress(grant), describeState(grant.state));
    const choices = listOwnershipChoices(item, grant, work);
    const role = grant.isManager ? t("Manager") : describeRole(grant.canWrite);
    return (
      <Row
        key={grant.email}
        picture={<Initials person={grant} isUnset={isPending} />}
        title={getName(grant)}
        status={describeOffer(item, grant) || status}
      >
        {choices.length
          ? <RoleMenu name={getName(grant)} role={role} groups={[choices]} isBusy={work.isBusy} />
          : <span class="quiet">{role}</span>}
      </Row>
    );
  };
  const footer = <Button run={() => openSource(source, item.team)}>{t("Manage in “{name}”", { name })}</Button>;
  return (
    <View title={t("Access from “{name}”", { name })} subtitle={item.file.name} error={work.error} footer={footer}>
      <CurrentAccess of={item.access}>{() => <LongList rows={grants}>{renderGrant}</LongList>}</CurrentAccess>
    </View>
  );
}

export function InsideRow({ item }: { item: SharedItem }): JSX.Element {
  const { inside = {} } = item.access.data!;
  const { people = 0, invitationLinks, suspendedLinks = 0 } = inside;
  const publicLinks = countPublicLinks(inside);
  const isStillPublic = publicLinks > 0 && item.removed.value.length > 0;
  return (
    <Row
      picture={isStillPublic ? <LinkTile kind="public" isOn /> : <Tile icon="folder" look="clear" />}
      title={t(isStillPublic ? "Some items inside are still public" : "Shared items inside")}
      status={joinDetails(
        people > 0 && t(plural("{n} person", "{n} people"), { n: people }),
        publicLinks > 0 && t(plural("{n} public link", "{n} public links"), { n: publicLinks }),
        suspendedLinks > 0 && t(plural("{n} suspended link", "{n} suspended links"), { n: suspendedLinks }),
        !!invitationLinks && t("Invitation link"),
      )}
      open={() => showView(() => <InsideView item={item} />)}
    />
  );
}

function InsideView({ item }: { item: SharedItem }): JSX.Element {
  const work = useAsyncAction();
  const renderEntry = (grants: AccessGrant[]) => {
    const { fileId, filename = "", isFolder } = grants[0];
    const details = joinDetails(
      summariseNames(grants.filter(({ email }) => email).map(getName)),
      grants.some(({ kind }) => kind === "invitation_link") && t("Invitation link"),
      grants.some(({ state }) => state === "suspended") && describeState("suspended"),
      ...new Set(grants.filter(({ kind }) => kind === "album_link").map(describeAlbum)),
    );
    return (
      <Row
        key={fileId}
        picture={<FileTile name={filename} isFolder={isFolder} />}
        title={filename}
        status={
          <>{grants.some((grant) => isPublic(grant) && grant.state !== "suspended") && <PublicMark />}{details}</>
        }
        open={() => work.run(() => openSource(grants[0], item.team))}
      />
    );
  };
  return (
    <View title={t("Shared items inside")} subtitle={item.file.name} error={work.error}>
      <CurrentAccess of={item.access}>
        {({ inside = {} }) => (
          <ul>
            {groupByEntry(inside.grants).map(renderEntry)}
            <UnlistedRow audience={inside} />
          </ul>
        )}
      </CurrentAccess>
    </View>
  );
}

/** The server lists a limited number of grants, but counts them all. */
export function UnlistedRow({ audience }: { audience: Audience }): JSX.Element | null {
  const { people = 0, publicLinks = 0, invitationLinks = 0, grants = [] } = audience;
  const count = (...kinds: string[]) =>
    new Set(grants.filter(({ kind = "" }) => kinds.includes(kind)).map(({ email, linkId }) => email ?? linkId)).size;
  const rest = {
    people: people - count("member", "invited"),
    publicLinks: publicLinks - count("public_link", "album_link"),
    invitationLinks: invitationLinks - count("invitation_link"),
  };
  if (!hasReaders(rest)) return null;
  return (
    <Row
      picture={<Tile icon="people" />}
      title={t("Shared with {who}", { who: formatList(listReaders(rest)) })}
    />
  );
}
