/** The list of accounts, and one account. */
import type { JSX } from "preact";
import { size } from "../../../lib/format.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import { address, Link } from "../../../lib/router.tsx";
import type { UserDetailsResponse, UserInfo } from "../../../lib/rpc_types.ts";
import { call, num } from "../../lib/api.ts";
import { Bar } from "../../ui/charts.tsx";
import { EventList } from "../events/events.tsx";
import { useLive } from "../../lib/live.ts";
import { Badge, Live, Paged, Pairs, Table, Titled } from "../../ui/parts.tsx";
import { PaymentTable } from "../payments/page.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { JoiningNote } from "../settings/settings.tsx";
import { count, dated, type Sentence, sizeOf, t } from "../../lib/texts.ts";
import { AccessKeys } from "./access_keys.tsx";
import {
  changeQuota,
  createUser,
  disable,
  enable,
  inviteUsers,
  removeUser,
  renameUser,
  revokeInvitation,
} from "./actions.tsx";
import { LinkList } from "../links/links.tsx";

const NEWEST_FILES = 10;

function stateOf(user: UserInfo): [Sentence, string] {
  return user.disabledAt ? ["disabled", "bad"] : user.closesAt ? ["closed", ""] : ["open", "ok"];
}

export function PeoplePage(): JSX.Element {
  const search = address.value.query.get("q") ?? "";
  return (
    <>
      <Titled
        title={t("People")}
        actions={
          <>
            <ActionButton name="Create an account" run={createUser} />
            <ActionButton class="main" name="Invite" run={inviteUsers} />
          </>
        }
      >
        <JoiningNote />
        <Paged filter={search} read={(pageToken) => call("ListAllUsers", { search, pageToken, pageSize: 50 })}>
          {({ users }) => (
            <Table
              rows={users}
              id="userId"
              columns={[
                ["Name", (user) => (
                  <>
                    <Link href={`/admin/people/${user.userId}`}>
                      <bdi>{user.name ?? user.email}</bdi>
                    </Link>
                    <small class="mail">{user.email}</small>
                  </>
                )],
                ["State", (user) => <Badge of={stateOf(user)} />],
                [
                  "Full",
                  (user) => <Bar name={user.email} part={user.storageUsed} all={user.storageAllocated} />,
                  "fill",
                ],
                ["Used", (user) => sizeOf(user.storageUsed, user.storageAllocated), "num"],
                ["Last sign-in", (user) => dated(user.lastLogin), "quiet"],
              ]}
            />
          )}
        </Paged>
      </Titled>
      {!search && (
        <Titled isPart title={t("Invitations")}>
          <Paged read={(pageToken) => call("ListInvitations", { pageToken })}>
            {({ invitations }) => (
              <Table
                rows={invitations}
                id="email"
                columns={[
                  ["Who", (each) => each.email],
                  ["When", (each) => dated(each.createdAt)],
                  ["", (each) => (
                    <ActionButton
                      class="plain"
                      name="Revoke"
                      run={() => revokeInvitation(each.email)}
                    />
                  ), "num"],
                ]}
              />
            )}
          </Paged>
        </Titled>
      )}
    </>
  );
}

export function PersonPage({ id }: { id: string }): JSX.Element {
  const details = useLive(() => call("GetUserDetails", { userId: id }), id);
  return <Live of={details}>{(found) => <Person {...found} />}</Live>;
}

function Person({ user = {}, ...details }: UserDetailsResponse): JSX.Element {
  const all = (place: string) => (
    <Link class="button plain" href={`/admin/${place}?user=${encodeURIComponent(user.email!)}`}>{t("Show all")}</Link>
  );
  const state = <Badge of={stateOf(user)} />;
  const actions = (
    <>
      <ActionButton name="Change the quota" run={() => changeQuota(user)} />
      <ActionButton name="Rename" run={() => renameUser(user)} />
      {user.disabledAt
        ? <ActionButton name="Enable" run={() => enable(user)} />
        : <ActionButton name="Disable" run={() => disable(user)} />}
      <ActionButton class="bad" name="Delete" run={() => removeUser(user)} />
    </>
  );
  return (
    <>
      <Titled title={user.name ?? user.email!} actions={actions}>
        <Bar name={t("Used")} part={user.storageUsed} all={user.storageAllocated} />
        <Pairs
          of={[
            ["E-mail address", user.email],
            ["State", state],
            ["Why", user.disabledReason],
            ["Deleted permanently", user.closesAt && dated(user.closesAt)],
            ["Used", sizeOf(user.storageUsed, user.storageAllocated)],
            ["Older versions and trash", size(num(details.trashBytes) + num(details.versionBytes))],
            ["Files", count(user.fileCount)],
            ["Joined", dated(user.createdAt)],
            ["Last sign-in", dated(user.lastLogin)],
          ]}
        />
      </Titled>
      <Titled isPart title={t("Payments")} actions={all("payments")}>
        <PaymentTable payments={details.payments} />
      </Titled>
      <Titled isPart title={t("Public links")}>
        <LinkList user={user.email} />
      </Titled>
      <AccessKeys user={user} />
      <Titled isPart title={t("Devices")}>
        <Table
          rows={details.sessions}
          id="sessionId"
          columns={[["Address", (each) => each.peer], ["Last used", (each) => dated(each.lastUsedAt)], [
            "Program",
            (each) => each.client,
            "quiet full",
          ]]}
        />
      </Titled>
      <Titled isPart title={t("Newest files")}>
        <Table
          rows={details.files?.slice(0, NEWEST_FILES)}
          id="fileId"
          columns={[["Name", (file) => withoutMarks(file.filename!)], ["Changed", (file) => dated(file.modifiedAt)], [
            "Size",
            (file) => size(file.fileSize),
            "num",
          ]]}
        />
      </Titled>
      <Titled isPart title={t("Events")} actions={all("events")}>
        <EventList events={details.events} />
      </Titled>
    </>
  );
}
