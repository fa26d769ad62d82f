/** What others lose when an account is disabled or deleted, and offers to transfer its folders. */
import type { JSX } from "preact";
import { describeKind, formatPath } from "../../../lib/dependent_items.ts";
import { formatList, size } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import type { DependentFolder, UserDetailsResponse, UserInfo } from "../../../lib/rpc_types.ts";
import { Icon } from "../../../ui/parts.tsx";
import { call } from "../../lib/api.ts";
import { formatCount } from "../../lib/texts.ts";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { Section, Table } from "../../ui/parts.tsx";

export type Dependencies = Pick<
  UserDetailsResponse,
  "dependentFolders" | "dependentFolderCount" | "dependentItems" | "dependentItemCount"
>;

const MAX_NAMES = 3;

/** The first thing that the admin sees before disabling or deleting an account. */
export function DependencyWarning({ of, advice }: { of: Dependencies; advice: string }): JSX.Element | null {
  const { dependentFolders = [], dependentItems = [] } = of;
  const n = countAll(of);
  if (!n) return null;
  const names = [...dependentFolders, ...dependentItems].slice(0, MAX_NAMES).map(formatPath);
  const items = n > names.length ? `${names.join(", ")}, …` : formatList(names);
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>
        <b>
          {t(
            plural("Other people depend on {n} item: {items}.", "Other people depend on {n} items: {items}."),
            { n, items },
          )}
        </b>{" "}
        {advice}
      </p>
    </div>
  );
}

function countAll({ dependentFolderCount = 0, dependentItemCount = 0 }: Dependencies): number {
  return dependentFolderCount + dependentItemCount;
}

export function DependentFolders({ user, of }: { user: UserInfo; of: Dependencies }): JSX.Element | null {
  const { dependentFolders = [], dependentItems = [] } = of;
  if (!countAll(of)) return null;
  const unlisted = countAll(of) - dependentFolders.length - dependentItems.length;
  return (
    <Section isPart title={t("Items that others depend on")}>
      {dependentFolders.length > 0 && (
        <>
          <p class="hint">
            {t(
              user.disabledAt
                ? "Members can't open these folders while the account is disabled. With the gateway's own key, you can offer ownership of each folder to one of its members."
                : "The owner can transfer these folders in the Share dialog. If they've left, disable the account, then offer the folders here.",
            )}
          </p>
          <Table
            rows={dependentFolders}
            id="folderId"
            columns={[
              [t("Folder"), (folder) => <bdi>{formatPath(folder)}</bdi>],
              [t("Size"), (folder) => size(folder.sizeBytes), "num"],
              [t("Members"), (folder) => formatCount(folder.memberCount), "num titled"],
              [t("Status"), describeOffer, "quiet full"],
              ["", (folder) => user.disabledAt && <OfferButton user={user} folder={folder} />, "num"],
            ]}
          />
        </>
      )}
      {dependentItems.length > 0 && (
        <Table
          rows={dependentItems.map((item, index) => ({ ...item, key: String(index) }))}
          id="key"
          columns={[
            [t("Name"), (item) => <bdi>{formatPath(item)}</bdi>],
            [t("Type"), describeKind, "quiet full"],
          ]}
        />
      )}
      {unlisted > 0 && <p>{t(plural("{n} other item", "{n} other items"), { n: unlisted })}</p>}
      {dependentItems.length > 0 && (
        <p class="hint">
          {t(
            "You can only transfer folders that have members. To keep other files, export them on the server before you delete the account.",
          )}
        </p>
      )}
    </Section>
  );
}

function describeOffer({ offeredToEmail: who }: DependentFolder): string {
  return who ? t("Offered to {who}", { who }) : t("Not offered");
}

function OfferButton({ user, folder }: { user: UserInfo; folder: DependentFolder }): JSX.Element | null {
  if (folder.offeredToEmail) {
    const withdraw = () =>
      confirmAction({
        title: t("Withdraw this offer?"),
        lines: [formatPath(folder), describeOffer(folder)],
        button: t("Withdraw offer"),
        submit: () => call("OfferUserFolder", { user: user.userId, folder: folder.folderId, withdraw: true }),
      });
    return <ActionButton class="plain" needs="own" name={t("Withdraw offer")} run={withdraw} />;
  }
  return (
    <ActionButton
      class="plain"
      needs="own"
      name={t("Transfer ownership")}
      run={() => offerFolder(user, folder)}
    />
  );
}

function offerFolder(user: UserInfo, folder: DependentFolder): Promise<unknown> {
  const { folderId, editorEmails = [], viewerEmails = [] } = folder;
  const renderGroup = (label: string, emails: string[]) =>
    emails.length > 0 && (
      <optgroup label={label}>{emails.map((email) => <option key={email}>{email}</option>)}</optgroup>
    );
  // Never preselect a viewer, who may be a pupil or a client.
  const isObvious = editorEmails.length === 1;
  return confirmAction({
    title: t("Transfer “{name}”?", { name: formatPath(folder) }),
    lines: [
      t(
        "If they accept, the folder ({size}) will move to their drive, and its members and public links will work again.",
        { size: size(folder.sizeBytes) },
      ),
      t(
        "Invitation links, albums, access keys and access through a parent folder won't carry over. Synced devices will download the folder again.",
      ),
    ],
    fields: (
      <div class="field">
        <label for="new-owner">{t("New owner")}</label>
        <select class="input" id="new-owner" name="recipientEmail" required>
          {!isObvious && <option value="">{t("Choose a member")}</option>}
          {renderGroup(t("Can edit"), editorEmails)}
          {renderGroup(t("Can view"), viewerEmails)}
        </select>
      </div>
    ),
    button: t("Send offer"),
    submit: ({ recipientEmail }) => call("OfferUserFolder", { user: user.userId, folder: folderId, recipientEmail }),
  });
}
