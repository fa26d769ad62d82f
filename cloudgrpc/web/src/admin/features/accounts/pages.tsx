/** The account list and account detail pages. */
import type { JSX } from "preact";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import { address } from "../../../lib/router.ts";
import type { UserDetailsResponse, UserInfo } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";
import { call, num } from "../../lib/api.ts";
import { cluster, useLive } from "../../lib/live.ts";
import { count, dated, sizeOf } from "../../lib/texts.ts";
import { Bar } from "../../ui/charts.tsx";
import { Badge, Live, Paged, Pairs, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { EventList } from "../events/index.ts";
import { LinkList } from "../links/index.ts";
import { PaymentTable } from "../payments/index.ts";
import { JoiningNote } from "../settings/index.ts";
import { AccessKeys } from "./access_keys.tsx";
import {
  announce,
  changeQuota,
  createUser,
  disable,
  enable,
  inviteUsers,
  removeUser,
  renameUser,
  revokeInvitation,
} from "./actions.tsx";
import { makeSignInLink } from "./sign_in_links.tsx";

const NEWEST_FILES = 10;

function stateOf(user: UserInfo): [string, string] {
  return user.disabledAt ? [t("disabled"), "bad"] : user.closesAt ? [t("closed"), ""] : [t("active"), "ok"];
}

export function PeoplePage(): JSX.Element {
  const search = address.value.query.get("q") ?? "";
  const hasNoCodes = useLive(() => call("GetSite", {})).data?.hasNoCodes;
  return (
    <>
      <Titled
        title={t("People")}
        actions={
          <>
            <ActionButton name={t("Message everyone")} run={announce} />
            <ActionButton name={t("Create account")} run={createUser} />
            <ActionButton
              class={hasNoCodes ? "main" : ""}
              needs="own"
              name={t("Sign-in link")}
              run={() => makeSignInLink()}
            />
            {!hasNoCodes && <ActionButton class="main" name={t("Invite")} run={inviteUsers} />}
          </>
        }
      >
        {hasNoCodes
          ? (
            <p class="note">
              {t("This server doesn't send email. Use the gateway's own key to create a sign-in link for each person.")}
            </p>
          )
          : <JoiningNote />}
        <Paged filter={search} read={(pageToken) => call("ListAllUsers", { search, pageToken, pageSize: 50 })}>
          {({ users }) => (
            <Table
              rows={users}
              id="userId"
              columns={[
                [t("Name"), (user) => (
                  <>
                    <Link href={`/admin/people/${user.userId}`}>
                      <bdi>{user.name ?? user.email}</bdi>
                    </Link>
                    <small class="mail">{user.email}</small>
                  </>
                )],
                [t("Status"), (user) => <Badge of={stateOf(user)} />],
                [
                  t("Usage"),
                  (user) => <Bar name={user.email} part={user.storageUsed} all={user.storageAllocated} />,
                  "fill",
                ],
                [t("Used"), (user) => sizeOf(user.storageUsed, user.storageAllocated), "num"],
                [t("Last sign-in"), (user) => dated(user.lastLogin), "quiet"],
                ["", (user) => <ActionButton class="plain" name={t("Quota")} run={() => changeQuota(user)} />, "num"],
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
                  [t("Account"), (each) => each.email],
                  [t("Date"), (each) => dated(each.createdAt)],
                  ["", (each) => (
                    <ActionButton
                      class="plain"
                      name={t("Revoke")}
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
      <ActionButton name={t("Change quota")} run={() => changeQuota(user)} />
      {!user.disabledAt && <ActionButton needs="own" name={t("Sign-in link")} run={() => makeSignInLink(user)} />}
      <ActionButton name={t("Rename")} run={() => renameUser(user)} />
      {user.disabledAt
        ? <ActionButton name={t("Enable")} run={() => enable(user)} />
        : <ActionButton name={t("Disable")} run={() => disable(user)} />}
      <ActionButton class="bad" name={t("Delete")} run={() => removeUser(user)} />
    </>
  );
  return (
    <>
      <Titled title={user.name ?? user.email!} actions={actions}>
        <Bar name={t("Used")} part={user.storageUsed} all={user.storageAllocated} />
        <Pairs
          of={[
            [t("Email address"), user.email],
            [t("Status"), state],
            [t("Reason"), user.disabledReason],
            [t("Permanent deletion"), user.closesAt && dated(user.closesAt)],
            [t("Used"), sizeOf(user.storageUsed, user.storageAllocated)],
            [t("Previous versions and trash"), size(num(details.trashBytes) + num(details.versionBytes))],
            [t("Files"), count(user.fileCount)],
            [t("Joined"), dated(user.createdAt)],
            [t("Last sign-in"), dated(user.lastLogin)],
          ]}
        />
      </Titled>
      {!cluster.value.hasNoSales && (
        <Titled isPart title={t("Payments")} actions={all("payments")}>
          <PaymentTable payments={details.payments} />
        </Titled>
      )}
      <Titled isPart title={t("Public links")}>
        <LinkList user={user.email} />
      </Titled>
      <AccessKeys user={user} />
      <Titled isPart title={t("Devices")}>
        <Table
          rows={details.sessions}
          id="sessionId"
          columns={[[t("IP address"), (each) => each.peer], [t("Last used"), (each) => dated(each.lastUsedAt)], [
            t("Client"),
            (each) => each.client,
            "quiet full",
          ]]}
        />
      </Titled>
      <Titled isPart title={t("Recent files")}>
        <Table
          rows={details.files?.slice(0, NEWEST_FILES)}
          id="fileId"
          columns={[[t("Name"), (file) => withoutMarks(file.filename!)], [t("Modified"), (file) =>
            dated(file.modifiedAt)], [
            t("Size"),
            (file) =>
              size(file.fileSize),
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
