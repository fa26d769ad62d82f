/** The list of the people that the user or a team shares with. A person's items only load when they're opened. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { paginate } from "../../../lib/api.ts";
import { shortDate } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import type { ShareEntry, ShareRecipient } from "../../../lib/rpc_types.ts";
import { sortByName } from "../../../lib/sorting.ts";
import { formatPath } from "../../../lib/team_paths.ts";
import { callAs, type Team } from "../../../lib/teams.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { type AsyncAction, useAsyncAction } from "../../../ui/forms.ts";
import { Empty } from "../../../ui/loading_states.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { splitPath } from "../../files/index.ts";
import { formatPerson } from "../../files/later.ts";
import { showView, View } from "../panel/navigation.tsx";
import { RoleMenu } from "../panel/role_menu.tsx";
import { Button, CurrentAccess, describeRole, FileTile, getAddress, getName, Initials, Row } from "../panel/rows.tsx";
import { LongList } from "../views/long_list.tsx";
import { removeFromEverything, removeFromItem } from "../views/remove_person.tsx";
import { getSharedName, joinDetails } from "../views/summary.ts";
import { changeRole } from "../views/team_roles.tsx";
import { useSharing } from "./loading.ts";

const MIN_PEOPLE_FOR_SEARCH = 10;
const ITEMS_PER_PAGE = 100;

export async function fetchPeople(team?: Team): Promise<ShareRecipient[]> {
  const people: ShareRecipient[] = [];
  for await (
    const page of paginate((pageToken) => callAs(team, "SharingService/ListShares", { byPerson: true, pageToken }))
  ) {
    people.push(...page.people ?? []);
  }
  return sortByName(people, formatPerson);
}

export function SharedByPerson({ team }: { team?: Team }): JSX.Element {
  const [search, setSearch] = useState("");
  const matches = (person: ShareRecipient) => formatPerson(person).toLowerCase().includes(search.trim().toLowerCase());
  return (
    <CurrentAccess of={useSharing(() => fetchPeople(team))}>
      {(all) =>
        !all.length
          ? (
            <Empty icon="people">
              <h2>{t("You haven't invited anyone yet")}</h2>
            </Empty>
          )
          : (
            <>
              {(all.length >= MIN_PEOPLE_FOR_SEARCH || search) && (
                <div class="find">
                  <Icon name="search" />
                  <input
                    class="input"
                    type="search"
                    aria-label={t("Find a person")}
                    placeholder={t("Find a person")}
                    value={search}
                    onInput={({ currentTarget }) => setSearch(currentTarget.value)}
                  />
                </div>
              )}
              {!all.some(matches) && <p class="hint">{t("No one matches your search.")}</p>}
              <LongList class="ruled" rows={all.filter(matches)}>
                {(person) => (
                  <Row
                    key={person.email}
                    picture={<Initials person={person} isUnset={!person.fullName} />}
                    title={getName(person)}
                    status={joinDetails(
                      person.fullName && getAddress(person),
                      t(plural("{n} item", "{n} items"), { n: person.shareCount ?? 0 }),
                    )}
                    open={() => showView((close) => <PersonView person={person} team={team} close={close} />)}
                  />
                )}
              </LongList>
            </>
          )}
    </CurrentAccess>
  );
}

async function fetchMoreItems(
  team: Team | undefined,
  sharedWithEmail: string,
  known = { shares: [] as ShareEntry[], next: "" },
) {
  const page = await callAs(team, "SharingService/ListShares", {
    sharedWithEmail,
    pageSize: ITEMS_PER_PAGE,
    pageToken: known.next,
  });
  return {
    shares: [
      ...known.shares,
      ...sortByName(page.shares?.filter(({ fileId }) => fileId !== team?.managersFolderId) ?? [], ({ path }) => path),
    ],
    next: page.nextPageToken ?? "",
  };
}

function PersonView(
  { person, team, close }: { person: ShareRecipient; team: Team | undefined; close: () => void },
): JSX.Element {
  const { email = "" } = person;
  const items = useSharing(() => fetchMoreItems(team, email));
  const work = useAsyncAction();
  const [undoable, setUndoable] = useState<ShareEntry>();
  const removeItem = async (item: ShareEntry) => {
    const outcome = await removeFromItem(item, formatPerson(person), team);
    if (outcome) setUndoable(outcome.canUndo && item.path ? item : undefined);
  };
  const undo = ({ fileId, permission, until }: ShareEntry) =>
    work.run(async () => {
      await callAs(team, "FileService/ShareFile", { fileId, shareWithEmail: email, permission, until });
      setUndoable(undefined);
    });
  const showMore = () => work.run(async () => items.set(await fetchMoreItems(team, email, items.data)));
  const remove = async () => {
    const outcome = await removeFromEverything(email, formatPerson(person), team);
    if (!outcome) return;
    close();
    toast(outcome.text);
  };
  return (
    <View
      title={getName(person)}
      subtitle={person.fullName && getAddress(person)}
      error={work.error}
      footer={!!items.data?.shares.length && <Button look="bad" run={remove}>{t("Remove from everything")}</Button>}
    >
      <CurrentAccess of={items}>
        {({ shares, next }) => (
          <section>
            <h3 class="group-title">
              {t(
                team
                  ? plural("{n} item", "{n} items")
                  : plural("You share {n} item with them", "You share {n} items with them"),
                {
                  n: next ? person.shareCount ?? 0 : shares.length,
                },
              )}
            </h3>
            <ul>
              {undoable && (
                <Row
                  picture={<FileTile name={getSharedName(undoable)} isFolder={undoable.isFolder} />}
                  title={getSharedName(undoable)}
                  status={<span role="status">{t("Access removed")}</span>}
                >
                  <Button look="plain action" run={() => undo(undoable)}>{t("Undo")}</Button>
                </Row>
              )}
              {shares.map((item) => (
                <PersonItem
                  key={item.shareToken}
                  item={item}
                  team={team}
                  who={formatPerson(person)}
                  remove={() => removeItem(item)}
                  work={work}
                />
              ))}
            </ul>
            {next && <Button isDisabled={work.isBusy} run={showMore}>{t("Show more")}</Button>}
          </section>
        )}
      </CurrentAccess>
    </View>
  );
}

interface PersonItemProps {
  item: ShareEntry;
  team: Team | undefined;
  who: string;
  remove: () => void;
  work: AsyncAction;
}

function PersonItem({ item, team, who, remove, work }: PersonItemProps): JSX.Element {
  const { until, isSuspended, isManager, path } = item;
  const name = getSharedName(item);
  const parent = splitPath(formatPath(team, path)).slice(0, -1).join("/");
  const shareAs = (permission?: string) => work.run(() => changeRole(team, item, who, permission));
  const currentRole = isManager ? "manage" : item.permission;
  const roles = ["read", "write"].map((role) => ({
    icon: "check",
    text: describeRole(role === "write"),
    isChecked: role === currentRole,
    run: () => role === currentRole || shareAs(role),
  }));
  const actions = [
    ...isSuspended ? [{ icon: "retry", text: t("Turn back on"), run: () => shareAs() }] : [],
    { icon: "person-remove", text: t("Remove…"), isDestructive: true, run: remove },
  ];
  const status = joinDetails(
    parent && t("In “{name}”", { name: parent }),
    isSuspended && t("suspended"),
    until && t("until {day}", { day: shortDate(until) }),
  );
  return (
    <Row picture={<FileTile name={name} isFolder={item.isFolder} />} title={name} status={status}>
      <RoleMenu
        name={name}
        role={isManager ? t("Manager") : describeRole(item.permission === "write")}
        groups={path && !isSuspended ? [roles, actions] : [actions]}
        isBusy={work.isBusy}
      />
    </Row>
  );
}
