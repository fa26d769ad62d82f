/** One member of an item, with the menu that changes their role, offers them the folder or removes them. */
import type { ComponentChildren, JSX } from "preact";
import { useRef } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { shortDate } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";
import { callAs } from "../../../lib/teams.ts";
import type { AsyncAction } from "../../../ui/forms.ts";
import { formatPerson } from "../../files/later.ts";
import { listEditors, offerFolder } from "../ownership/offering.tsx";
import { removeFromItem } from "../views/remove_person.tsx";
import { describeState, joinDetails } from "../views/summary.ts";
import { changeRole } from "../views/team_roles.tsx";
import { SharedItem } from "./item.ts";
import { type RoleChoice, RoleMenu } from "./role_menu.tsx";
import { Button, describeRole, getAddress, getName, Initials, type Person, RowText } from "./rows.tsx";

export interface Member extends Person {
  email: string;
  share: ShareEntry;
  canWrite: boolean;
  isPending?: boolean;
  isRemoved?: boolean;
  canUndo?: boolean;
}

export function MemberRow(
  { item, member, work }: { item: SharedItem; member: Member; work: AsyncAction },
): JSX.Element {
  const row = useRef<HTMLLIElement>(null);
  const { email, fullName, canWrite, isPending, isRemoved } = member;
  const { fileId, until, isSuspended, permission, isManager } = member.share;
  const { team } = item;
  const shareAs = (role?: string) => work.run(() => changeRole(team, member.share, formatPerson(member), role));
  const remove = async () => {
    // The menu's button is about to disappear, so focus must return to the row.
    row.current?.focus();
    const outcome = await removeFromItem(member.share, formatPerson(member), team);
    if (outcome) {
      item.removed.value = [...item.removed.value, { share: member.share, fullName, canUndo: outcome.canUndo }];
    }
  };
  const undo = () => {
    row.current?.focus();
    work.run(() => callAs(team, "FileService/ShareFile", { fileId, shareWithEmail: email, permission, until }));
  };
  const { isFolder } = item.file;
  const roles: RoleChoice[] = [
    { icon: "check", text: t("Can view"), isChecked: !canWrite, run: () => canWrite && shareAs("read") },
    {
      icon: "check",
      text: t("Can edit"),
      hint: isFolder && t("Add, rename, move and delete"),
      isChecked: canWrite && !isManager,
      run: () => (canWrite && !isManager) || shareAs("write"),
    },
  ];
  // Only someone who has accepted can become a manager.
  if (item.isTeamFolder && !isPending) {
    roles.push({
      icon: "check",
      text: t("Manager"),
      hint: t("Also manage members, storage and the “Managers only” folder"),
      isChecked: !!isManager,
      run: () => isManager || shareAs("manage"),
    });
  }
  const actions: RoleChoice[] = [
    ...isSuspended ? [{ icon: "retry", text: t("Turn back on"), run: () => shareAs() }] : [],
    ...listOwnershipChoices(item, member, work),
    {
      icon: "person-remove",
      text: t("Remove…"),
      hint: isFolder &&
        t(item.isTeamFolder ? "From the team and all its files" : "From this folder and everything in it"),
      isDestructive: true,
      run: remove,
    },
  ];
  const hasLostAccess = isRemoved && !item.listInherited().some((grant) => grant.email === email);
  return (
    <li ref={row} class={hasLostAccess ? "entry removed" : "entry"} tabIndex={-1}>
      <Initials person={member} isUnset={hasLostAccess || isPending} />
      <RowText title={getName(member)} status={describeMember(item, member)} />
      {isRemoved ? member.canUndo && <Button look="plain action" run={undo}>{t("Undo")}</Button> : (
        <RoleMenu
          name={getName(member)}
          role={isManager ? t("Manager") : describeRole(canWrite)}
          // Changing the role would also turn a suspended share back on.
          groups={isSuspended ? [actions] : [roles, actions]}
          isBusy={work.isBusy}
        />
      )}
    </li>
  );
}

/** A folder can be offered to any editor who has accepted, including one who has access through a parent. */
export function listOwnershipChoices(item: SharedItem, person: Person, work: AsyncAction): RoleChoice[] {
  const { offer, audience } = item.access.data!;
  const { fileId: folderId = "", name, isFolder } = item.file;
  if (offer && offer.recipientEmail === person.email) {
    return [{
      icon: "close",
      text: t("Withdraw offer"),
      hint: t("It expires on {day}", { day: shortDate(offer.expiresAt) }),
      run: () =>
        work.run(() => call("SharingService/AnswerFolderOffer", { offerId: offer.offerId, answer: "withdraw" })),
    }];
  }
  if (!isFolder || item.team || !listEditors(audience?.grants).some(({ email }) => email === person.email)) return [];
  return [{ icon: "move", text: t("Make owner…"), run: () => offerFolder({ folderId, name, editors: [person] }) }];
}

export function describeOffer(item: SharedItem, { email }: Person): string {
  const { offer } = item.access.data!;
  if (!offer || offer.recipientEmail !== email) return "";
  return t(offer.isRunning ? "Becoming the owner" : "Offered ownership");
}

function describeMember(item: SharedItem, member: Member): ComponentChildren {
  const { email, isRemoved, share: { until, isSuspended } } = member;
  const warn = (text: string) => <span class="badge warn">{text}</span>;
  const inherited = item.listInherited().filter((grant) => grant.email === email);
  const editable = inherited.find(({ canWrite }) => canWrite);
  if (editable && (isRemoved || !member.canWrite)) {
    return warn(t("Can still edit through “{name}”", { name: editable.filename ?? "" }));
  }
  if (isRemoved && inherited.length) {
    return warn(t("Can still view through “{name}”", { name: inherited[0].filename ?? "" }));
  }
  if (isRemoved) return <span role="status">{t("Access removed")}</span>;
  if (isSuspended) return warn(describeState("suspended"));
  if (item.notMailed.value.includes(email)) return warn(t("Email not sent"));
  // Anyone can choose any name, so the address stays visible.
  return describeOffer(item, member) || joinDetails(
    member.fullName && getAddress(member),
    member.isPending && t("Hasn't accepted yet"),
    until && t("until {day}", { day: shortDate(until) }),
  );
}
