/** The list of the items that the user or a team shares. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import type { FolderOffer, LinkInfo, ShareEntry } from "../../../lib/rpc_types.ts";
import { sortByName } from "../../../lib/sorting.ts";
import { getFolderUrl } from "../../../lib/team_paths.ts";
import { callAs, getPageUrl, type Team } from "../../../lib/teams.ts";
import { confirmAction } from "../../../ui/confirmation.tsx";
import { toast } from "../../../ui/dialogs.tsx";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { Empty } from "../../../ui/loading_states.tsx";
import type { MenuGroup } from "../../../ui/menu.tsx";
import { fromFoundEntry, PublicMark, splitPath } from "../../files/index.ts";
import { previewPageUrl } from "../../files/later.ts";
import { copyLink, fetchLinks, isWorking, type Shareable, toShareable } from "../links.ts";
import { formatRecipient } from "../ownership/effects.tsx";
import { getLinkKind } from "../panel/item.ts";
import { describeLinkAccess, LinkProblem } from "../panel/link_kinds.tsx";
import { summariseNames } from "../panel/other_access.tsx";
import { resumeLink } from "../panel/resume_link.tsx";
import { CurrentAccess, getName } from "../panel/rows.tsx";
import { share } from "../panel/share.tsx";
import { changeShare, fetchShares } from "../views/access.ts";
import { LongList } from "../views/long_list.tsx";
import { describeKind, joinDetails } from "../views/summary.ts";
import { fetchPeople } from "./by_person.tsx";
import { ItemRow, toastFailure } from "./item_row.tsx";
import { useSharing } from "./loading.ts";

interface OutgoingItem extends Shareable {
  id: string;
  /** Empty for an album, or an item in the trash. */
  path: string;
  shares: ShareEntry[];
  memberNames: string[];
  links: LinkInfo[];
  offer?: FolderOffer;
}

async function fetchOutgoing(team: Team | undefined): Promise<OutgoingItem[]> {
  const [shares, { links }, people, offered] = await Promise.all([
    fetchShares("", team),
    fetchLinks({ team }),
    fetchPeople(team),
    team ? undefined : call("SharingService/ListFolderOffers", {}),
  ]);
  const names = new Map(people.map(({ email, fullName }) => [email, fullName]));
  const items = new Map<string, OutgoingItem>();
  const getOrAdd = ({ fileId, albumId, isFolder, path = "" }: ShareEntry & { albumId?: string }, name = "") => {
    const id = fileId ?? albumId ?? "";
    const item = items.get(id) ??
      { id, fileId, albumId, name, isFolder, path, team, shares: [], memberNames: [], links: [] };
    items.set(id, item);
    return item;
  };
  for (const link of links) getOrAdd(link, link.name).links.push(link);
  // Managers only follows the managers' role, and can't be shared or unshared by itself.
  for (const given of shares.filter(({ fileId }) => fileId !== team?.managersFolderId)) {
    const item = getOrAdd(given, given.name);
    item.shares.push(given);
    item.memberNames.push(getName({ email: given.sharedWithEmail, fullName: names.get(given.sharedWithEmail) }));
  }
  for (const offer of offered?.offers?.filter(({ isIncoming }) => !isIncoming) ?? []) {
    getOrAdd({ fileId: offer.folderId, isFolder: true }, offer.folderName).offer = offer;
  }
  return sortByName([...items.values()], ({ name }) => name);
}

export function SharedByMe({ team }: { team?: Team }): JSX.Element {
  return (
    <CurrentAccess of={useSharing(() => fetchOutgoing(team))}>
      {(items) =>
        items.length
          ? (
            <LongList class="ruled" rows={items}>
              {(item) => (
                <ItemRow
                  key={item.id}
                  item={item}
                  href={getUrl(item)}
                  status={<Status item={item} />}
                  getMenu={() => buildMenu(item)}
                />
              )}
            </LongList>
          )
          : (
            <Empty icon="people">
              <h2>{t("You haven't shared anything yet")}</h2>
            </Empty>
          )}
    </CurrentAccess>
  );
}

function getUrl(item: OutgoingItem): string {
  const { id, albumId, isFolder, path, team } = item;
  if (albumId) return team ? "" : `/albums/${albumId}`;
  const list = getPageUrl(team, "/shared?by=me");
  if (!path || !isFolder) return path && previewPageUrl(id, list);
  return isInOtherDrive(item) ? `/shared/${id}` : getFolderUrl(team, splitPath(path));
}

/** The links that the user created as a team's editor have paths such as shared:design/Design/Clients. */
function isInOtherDrive({ path }: OutgoingItem): boolean {
  return path.startsWith("shared:");
}

async function openShare(item: OutgoingItem): Promise<void> {
  if (!isInOtherDrive(item)) return share(item);
  const found = await call("FileService/ResolvePath", { folderId: item.id });
  await share(toShareable([fromFoundEntry(found)]));
}

function isPublic(link: LinkInfo): boolean {
  return isWorking(link) && getLinkKind(link) === "public";
}

function Status({ item: { path, links, shares, memberNames, offer } }: { item: OutgoingItem }): JSX.Element {
  const publicLinks = links.filter(isPublic);
  const otherKinds = new Set(
    links.filter((link) => isWorking(link) && !isPublic(link)).map((link) => describeKind(link)),
  );
  const isSuspended = shares.some((given) => given.isSuspended);
  const shareState = isSuspended ? "suspended" : shares.length && !path ? "trashed" : "";
  const broken = shareState ? { state: shareState } : links.find((link) => !isWorking(link));
  const n = publicLinks.reduce((sum, { visits = 0 }) => sum + Number(visits), 0);
  return (
    <>
      {publicLinks.length > 0 && <PublicMark />}
      {broken && <LinkProblem link={broken} />}
      {joinDetails(
        offer ? t("Offered to {who}", { who: formatRecipient(offer) }) : summariseNames(memberNames),
        ...otherKinds,
        n > 0 && t(plural("opened once", "opened {n} times"), { n }),
      )}
    </>
  );
}

function buildMenu(item: OutgoingItem): MenuGroup[] {
  const { path, albumId, links, shares, offer, team } = item;
  const open = () => openShare(item).catch(toastFailure);
  const publicLinks = links.filter(isPublic);
  const copy = async () => await copyLink(publicLinks[0]) ? toast(t("Link copied.")) : open();
  const withdraw = () =>
    call("SharingService/AnswerFolderOffer", { offerId: offer?.offerId, answer: "withdraw" }).catch(toastFailure);
  const isTeamFolder = item.id === team?.folderId;
  // Stopping all of the team folder's shares would remove its managers too.
  const grantCount = isTeamFolder ? 0 : links.length + shares.length;
  const groups = [
    [
      !!(path || albumId || offer) && { icon: PERSON_ADD, text: t("Share"), run: open },
      publicLinks.length === 1 &&
      { icon: "globe", text: t("Copy public link"), hint: describeLinkAccess(publicLinks[0]), run: copy },
      !!path && !albumId && !isInOtherDrive(item) && !isTeamFolder &&
      {
        icon: "folder",
        text: t("Show in folder"),
        run: () => navigate(getFolderUrl(team, splitPath(path).slice(0, -1))),
      },
    ],
    listResumeActions(item),
    [
      offer && { icon: "move", text: t("Withdraw offer"), run: withdraw },
      grantCount > 0 &&
      {
        icon: "close",
        text: t(shares.length || grantCount > 1 ? "Stop sharing…" : "Disable link…"),
        isDangerous: true,
        run: () => stopSharing(item).catch(toastFailure),
      },
    ],
  ];
  return groups.map((group) => group.filter((action) => !!action));
}

/** Each share and link is resumed by itself, because a restore may have brought back one that the owner had removed. */
function listResumeActions({ links, shares, team }: OutgoingItem): MenuGroup {
  const action = (hint: string | undefined, resume: () => Promise<unknown>) => ({
    icon: "retry",
    text: t("Turn back on"),
    hint,
    run: () => resume().catch(toastFailure),
  });
  return [
    ...links.filter(({ state }) => state === "suspended").map((link) =>
      action(
        link.label || describeKind(link),
        () => resumeLink(link, () => callAs(team, "SharingService/ChangeLink", { linkId: link.linkId })),
      )
    ),
    ...shares.filter(({ isSuspended }) => isSuspended).map((share) =>
      action(share.sharedWithEmail, () => changeShare(team, share))
    ),
  ];
}

export async function stopSharing(
  { name, links, shares, team }: Pick<OutgoingItem, "name" | "links" | "shares" | "team">,
): Promise<void> {
  const text = [
    shares.length && t(plural("{n} person will be removed.", "{n} people will be removed."), { n: shares.length }),
    links.length && t(plural("{n} link will stop working.", "{n} links will stop working."), { n: links.length }),
    t("Access through a parent folder, or other people's shares inside it, won't change."),
  ].filter(Boolean).join(" ");
  if (!await confirmAction({ title: t("Stop sharing “{name}”?", { name }), text, button: t("Stop sharing") })) return;
  // Disable the links first, so that no one can rejoin in between.
  for (const { linkId } of links) await callAs(team, "SharingService/EndLink", { linkId });
  for (const { shareToken } of shares) await callAs(team, "SharingService/UnshareFile", { shareToken });
}
