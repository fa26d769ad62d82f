/**
 * The sharing dialog. Files, folders and albums can be shared by public link, and a single file or folder can also be
 * shared with specific people.
 *
 * Most users want to send a link, so the other options are collapsed until they're opened or in use. On a home server,
 * links only work on the local network, so the server's own users are listed first.
 */
import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { openDialog } from "../../../ui/dialogs.tsx";
import { Disclosure } from "../../../ui/disclosure.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, FileName, Icon, IconButton } from "../../../ui/parts.tsx";
import { refresh } from "../../files/index.ts";
import { fetchLinks, isInvitation, type Links as Known, type Shareable } from "../links.ts";
import { changeMembers, MAX_IDS_PER_REQUEST } from "../album_items.ts";
import { HideLocationCheckbox, LinkEditor, waitForSaves } from "./link.tsx";
import { fetchShares, People } from "./people.tsx";
import { Sending } from "./share_buttons.tsx";

export async function share(file: Shareable): Promise<void> {
  // On Escape, blur the field first so that its value is saved.
  const leaveField = ({ key, target }: KeyboardEvent) =>
    key === "Escape" && target instanceof HTMLInputElement && target.blur();
  await openDialog((close) => (
    <>
      <header>
        <h2>
          <FileName name={file.name} isFolder={file.isFolder || !file.fileId} />
        </h2>
        <IconButton icon="close" name={t("Close")} onClick={() => close()} />
      </header>
      <div class="body" onKeyDown={leaveField}>
        <SharingOptions file={file} />
      </div>
    </>
  ));
  await waitForSaves();
  refresh();
}

/**
 * Fetch the existing links. A multi-file selection has none yet, but only ListLinks returns the server's link settings.
 */
async function fetchExistingLinks(file: Shareable): Promise<Known> {
  if (!file.fileIds) return fetchLinks(file);
  const { enabled = false, maxDays = 0 } = await call("SharingService/ListLinks", { pageSize: 1 });
  return { links: [], enabled, maxDays };
}

function SharingOptions({ file }: { file: Shareable }): JSX.Element {
  // The current links, for handlers that finish after a later render. On a slow connection, two links may be created at
  // the same time, and the second to finish mustn't drop the first from the list.
  const latest = useRef<Known | undefined>(undefined);
  const found = useFresh(async () => {
    const before = latest.current;
    // A selection's links can't be fetched again.
    if (before && file.fileIds) return before;
    const known = await fetchExistingLinks(file);
    // A refresh must not undo what the user did while it was loading.
    return latest.current && latest.current !== before ? latest.current : known;
  });
  latest.current = found.data;
  const shares = useFresh(async () => file.fileId ? await fetchShares(file.fileId) : []);
  // Whether the next link hides photo locations. This is reset after each link, because the next one is for someone
  // else.
  const [hidesPosition, setHidesPosition] = useState(true);
  const linksExcept = (link: LinkInfo) => latest.current!.links.filter((one) => one.linkId !== link.linkId);
  const create = async (access: string) => {
    const [known, { fileId, fileIds = [] }] = [found.data!, file];
    const albumId = file.albumId ?? known.links[0]?.albumId;
    const options = { access, hidePosition: hidesPosition && !isInvitation({ access }) };
    const subject = albumId ? { albumId } : { fileId, fileIds: fileIds.slice(0, MAX_IDS_PER_REQUEST) };
    const { link = {} } = await call("SharingService/CreateLink", { ...subject, options });
    // Don't show the link until this succeeds, so that no one sends a link with files missing.
    if (!albumId) await changeMembers(link.albumId ?? "", "addedIds", fileIds.slice(MAX_IDS_PER_REQUEST));
    setHidesPosition(true);
    found.set({ ...known, links: [link, ...linksExcept(link)] });
    return link;
  };
  const ended = (link: LinkInfo) => found.set({ ...found.data!, links: linksExcept(link) });
  const adding = (access: string, icon: string, text: string) => (
    <CreateButton access={access} icon={icon} text={text} create={create} />
  );
  const all = found.data?.links ?? [];
  const invitations = all.filter(isInvitation);
  // File requests are upload-only links. Albums have no file request section, so there they're listed with the other
  // links.
  const requests = all.filter((link) => file.isFolder && link.access === "drop");
  const links = all.filter((link) => !invitations.includes(link) && !requests.includes(link));
  const publicLinks = (
    <section class="stack near">
      <h3>{t("Public link")}</h3>
      <Shown of={found}>
        {({ enabled, maxDays }) => (
          <>
            <p class="hint">
              {t(
                enabled
                  ? "Anyone with the link can use it. No account needed."
                  : "Public links are turned off on this server.",
              )}
            </p>
            {enabled && !links.length && <HideLocationCheckbox isChecked={hidesPosition} change={setHidesPosition} />}
            {enabled && links.length < 2 && (links[0]?.url || !links.length) && (
              <Sending link={async () => (await waitForSaves(), links[0] ?? create("read"))} />
            )}
            {[...links].reverse().map((link) => (
              <LinkEditor
                key={link.linkId}
                first={link}
                maxDays={maxDays}
                ended={() => ended(link)}
              >
                {links.length > 1 && link.url && <Sending link={() => link} />}
              </LinkEditor>
            ))}
            {enabled && adding("read", "link", t(links.length ? "Add another link" : "Create link"))}
          </>
        )}
      </Shown>
    </section>
  );
  const invitationLinks = (
    <>
      {invitations.length > 0 && <h3>{t("Invitation link")}</h3>}
      {[...invitations].reverse().map((link) => (
        <LinkEditor
          key={link.linkId}
          first={link}
          maxDays={found.data!.maxDays}
          ended={() => ended(link)}
        >
          <p class="hint">
            {t("Anyone with this link can sign in and join the folder, even people you've removed.")}
          </p>
          {link.url && <Sending link={async () => (await waitForSaves(), link)} />}
        </LinkEditor>
      ))}
      {file.isFolder && found.data?.enabled && !invitations.length && (
        adding("join_read", "people", t("Create invitation link"))
      )}
    </>
  );
  const fileRequests = (
    <section class="stack near">
      <h3>{t("File request")}</h3>
      {!requests.length && (
        <p class="hint">{t("Visitors can upload files to this folder but can't see what's in it.")}</p>
      )}
      {[...requests].reverse().map((link) => (
        <LinkEditor
          key={link.linkId}
          first={link}
          maxDays={found.data!.maxDays}
          ended={() => ended(link)}
        >
          {link.url && <Sending link={async () => (await waitForSaves(), link)} />}
        </LinkEditor>
      ))}
      {found.data?.enabled && adding("drop", "upload", t("Request files"))}
    </section>
  );
  const hasFileRequests = file.isFolder && (found.data?.enabled || requests.length > 0);
  if (startupData.isAtHome) {
    return (
      <>
        {file.fileId && <People fileId={file.fileId} shares={shares}>{invitationLinks}</People>}
        {found.data?.enabled && <HomeOnlyNote />}
        {publicLinks}
        {hasFileRequests && fileRequests}
      </>
    );
  }
  // Whether the item is shared by any means other than a public link. The owner must be able to see who has access
  // without having to look for it.
  const isOtherWayInUse = !!shares.data?.length || invitations.length > 0 || requests.length > 0;
  return (
    <>
      {publicLinks}
      {file.fileId && (
        <Disclosure
          icon="people"
          title={t(file.isFolder ? "Invite people or request files" : "Invite people")}
          shouldOpen={isOtherWayInUse || found.data?.enabled === false}
        >
          <People fileId={file.fileId} shares={shares}>{invitationLinks}</People>
          {hasFileRequests && fileRequests}
        </Disclosure>
      )}
    </>
  );
}

function HomeOnlyNote(): JSX.Element {
  return (
    <div class="note warn">
      <Icon name="warning" />
      <p>
        {t(
          "Links only work on this server's local network, even if you send them on WhatsApp. To share with someone outside the network, download the file and send it to them.",
        )}
      </p>
    </div>
  );
}

interface CreateProps {
  /** The new link's access level. */
  access: string;
  icon: string;
  text: string;
  create: (access: string) => Promise<unknown>;
}

/** A button that creates a link. Errors appear directly below it, where the user is looking. */
function CreateButton({ access, icon, text, create }: CreateProps): JSX.Element {
  const work = useAsyncAction();
  return (
    <div class="buttons">
      <button type="button" class="button" aria-disabled={work.isBusy} onClick={() => work.run(() => create(access))}>
        <Icon name={icon} />
        {text}
      </button>
      <FieldError id={`${access}-link-error`} error={work.error} />
    </div>
  );
}
