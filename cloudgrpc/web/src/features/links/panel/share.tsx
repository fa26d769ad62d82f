/** The Share panel's first view: add people, members, then links. */
import type { JSX } from "preact";
import { plural, t } from "../../../lib/language.ts";
import type { Team } from "../../../lib/teams.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { Icon } from "../../../ui/parts.tsx";
import { countPublicLinks, type Entry, PublicMark, refresh } from "../../files/index.ts";
import { fetchManagedTeam, hasReaders } from "../../files/later.ts";
import { MAX_IDS_PER_REQUEST } from "../album_items.ts";
import { isOwnedByOther } from "../albums/copies.ts";
import { type Shareable, toTeamFolder } from "../links.ts";
import { shareCopy } from "../views/share_copy.tsx";
import { addPeople } from "./add_people.tsx";
import { SharedItem } from "./item.ts";
import { LinkSection } from "./link_rows.tsx";
import { MemberPanel } from "./member_panel.tsx";
import { Members } from "./members.tsx";
import { showView, View } from "./navigation.tsx";
import { InsideRow, ParentRows, summariseNames } from "./other_access.tsx";
import { Button, CurrentAccess, DownloadLogNote, ShareTitle } from "./rows.tsx";

/** Open the panel for an item, or go to that item if the panel is open. `addsPeople` skips to inviting them. */
export async function share(file: Shareable, { addsPeople = false } = {}): Promise<void> {
  const { entries = [] } = file;
  const isForeign = entries.some(isOwnedByOther);
  const team = isForeign ? await fetchCommonTeam(entries) : file.team;
  if (isForeign && !team) {
    return entries.length > 1 ? shareCopy(entries) : showView(() => <MemberPanel entry={entries[0]} />);
  }
  if (team && (file.fileIds ?? [file.fileId]).includes(team.managersFolderId)) {
    return showView(() => <ManagersFolderPanel team={team} />);
  }
  const item = new SharedItem({ ...file, team });
  await item.watch(() => {
    const closed = showView(() => <OwnerPanel item={item} />);
    if (addsPeople) addPeople(item);
    return closed;
  });
  refresh();
}

/** Return the team that owns all the entries, if the user manages it and can share them with one link. */
async function fetchCommonTeam(entries: Entry[]): Promise<Team | undefined> {
  const [first] = entries;
  const isOneDrive = entries.every(({ parentId }) => parentId && parentId === first.parentId);
  if (entries.length > 1 && (!isOneDrive || entries.length > MAX_IDS_PER_REQUEST)) return undefined;
  // Without a connection, the member panel reports the failure.
  return await fetchManagedTeam(first).catch(() => undefined);
}

function ManagersFolderPanel({ team }: { team: Team }): JSX.Element {
  const footer = <Button run={() => share(toTeamFolder(team))}>{t("Members")}</Button>;
  return (
    <View title={t("Managers only")} subtitle={team.name} footer={footer}>
      <p class="small">
        {t("Only the team's managers can open this folder. You can share a file or folder inside it with anyone.")}
      </p>
    </View>
  );
}

function OwnerPanel({ item }: { item: SharedItem }): JSX.Element {
  const { file, access } = item;
  const work = useAsyncAction();
  const isPublic = !access.error && countPublicLinks(access.data?.audience) > 0;
  const photos = item.photos.state.value;
  // Wait for the checkbox about photo locations, or it would move the buttons under the user's finger.
  const ready = photos.data || photos.error ? access : { ...access, data: undefined };
  const notMailed = item.notMailed.value;
  const alreadyMembers = item.alreadyMembers.value;
  return (
    <View title={<ShareTitle file={file} />} subtitle={isPublic && <PublicMark />} error={work.error}>
      <CurrentAccess of={ready}>
        {({ inside }) => (
          <>
            {file.fileId && (
              <button type="button" class="input recipients" onClick={() => addPeople(item)}>
                <Icon name={PERSON_ADD} />
                {t("Add people")}
              </button>
            )}
            {alreadyMembers.length > 0 && (
              <p class="hint" role="status">
                {t(
                  plural(
                    "{n} person was already a member. Their role and end date haven't changed.",
                    "{n} people were already members. Their roles and end dates haven't changed.",
                  ),
                  { n: alreadyMembers.length },
                )}
              </p>
            )}
            {notMailed.length > 0 && (
              <p class="hint" role="status">
                {t("You've reached today's email limit, so let {who} know yourself.", {
                  who: summariseNames(notMailed),
                })}
              </p>
            )}
            {file.fileId ? <Members item={item} work={work} /> : (
              <ul>
                <ParentRows item={item} />
              </ul>
            )}
            <LinkSection item={item} work={work} />
            {hasReaders(inside) && (
              <ul class="divided">
                <InsideRow item={item} />
              </ul>
            )}
            {file.team && <DownloadLogNote />}
          </>
        )}
      </CurrentAccess>
    </View>
  );
}
