/** The parts of the Share dialog that create and send links: public links, file requests and invitation links. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { confirmAction } from "../../../ui/dialogs.tsx";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { previewSharing, type Shareable } from "../links.ts";
import type { ItemLinks } from "./item_links.ts";
import { LinkEditor, waitForSaves } from "./link.tsx";
import { HideLocation, WithheldFiles } from "./locations.tsx";
import { Sending } from "./share_buttons.tsx";

export function LinkPanel({ file, links }: { file: Shareable; links: ItemLinks }): JSX.Element {
  const { byWay, isEnabled, preview } = links;
  // Whether the next link hides photo locations. It's reset after each link, because the next is for someone else.
  const [hidePosition, setHidePosition] = useState(true);
  const { data: withheld, error } = useLoaded(() => previewSharing(file, { withWithheld: true }));
  const hasPhotos = preview.hasPhotos || !!withheld?.withheldCount;
  const hasFileRequest = preview.hasFileRequest || byWay.request.length > 0;
  const create = async () => {
    if (hasFileRequest && !await confirmRevealingUploads()) return;
    const link = await links.create({ access: "read", hidePosition });
    setHidePosition(true);
    return link;
  };
  const [first] = byWay.link;
  const hidesAny = first ? byWay.link.some((link) => link.hidePosition && link.access !== "drop") : hidePosition;
  const isHome = !!startupData.isAtHome;
  // Keep the send buttons mounted after they create the first link, so they can report if the browser blocked them.
  const sendsOne = isEnabled && byWay.link.length < 2 && (!first || !!first.url);
  return (
    <>
      <p class="hint">
        {t(
          isEnabled
            ? "Anyone with the link can use it. No account needed."
            : "Public links are turned off on this server.",
        )}
      </p>
      {isEnabled && isHome && <HomeOnlyNote />}
      {isEnabled && hasPhotos && !first && <HideLocation isChecked={hidePosition} change={setHidePosition} />}
      {sendsOne && <Sending isMain={!isHome} link={async () => (await waitForSaves(), first ?? create())} />}
      {byWay.link.map((link) => (
        <LinkEditor
          key={link.linkId}
          link={link}
          links={links}
          hasPhotos={hasPhotos}
          copyIsMain={isHome && link === first}
        >
          {byWay.link.length > 1 && <SendLink link={link} isMain={!isHome && link === first} />}
        </LinkEditor>
      ))}
      {isEnabled && (first
        ? <CreateButton look="plain" icon="plus" text={t("Add another link")} create={create} />
        : <CreateButton look={isHome ? "main wide" : "wide"} icon="link" text={t("Create link")} create={create} />)}
      {isEnabled && hasPhotos && hidesAny && <WithheldFiles {...withheld ?? { isPartlyChecked: !!error }} />}
    </>
  );
}

function confirmRevealingUploads(): Promise<boolean> {
  return confirmAction({
    title: t("Let others see the files you've received?"),
    text: t(
      "Anyone with this link can download the files that people sent to your file request. To collect more files, send the file request instead.",
    ),
    button: t("Create link anyway"),
  });
}

export function RequestPanel({ links }: { links: ItemLinks }): JSX.Element {
  const { byWay, isEnabled, preview } = links;
  const [first] = byWay.request;
  const isPublic = byWay.link.some(({ state }) => state === "active");
  const create = () => links.create({ access: "drop" });
  return (
    <>
      <p class="hint">{t("Visitors can upload files to this folder but can't see what's in it.")}</p>
      {(isPublic || preview.isSharedIndirectly) && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t("This folder is also shared in another way. Anyone who can open it will see the files you receive.")}
          </p>
        </div>
      )}
      {isEnabled && startupData.isAtHome && <HomeOnlyNote />}
      {byWay.request.map((link) => (
        <LinkEditor key={link.linkId} link={link} links={links}>
          <SendLink link={link} isMain={link === first} label={t("Send request on WhatsApp")} />
        </LinkEditor>
      ))}
      {isEnabled && (first
        ? <CreateButton look="plain" icon="plus" text={t("Add another file request")} create={create} />
        : <CreateButton look="main wide" icon="upload" text={t("Create file request")} create={create} />)}
    </>
  );
}

export function InvitationLinks({ links }: { links: ItemLinks }): JSX.Element {
  const invitations = links.byWay.people;
  const create = () => links.create({ access: "join_read" });
  return (
    <>
      {invitations.length > 0 && <h3>{t("Invitation link")}</h3>}
      {invitations.map((link) => (
        <LinkEditor key={link.linkId} link={link} links={links}>
          <p class="hint">{t("Anyone with this link can sign in and join the folder, even people you've removed.")}</p>
          <SendLink link={link} isMain={false} label={t("Send invitation on WhatsApp")} />
        </LinkEditor>
      ))}
      {links.isEnabled && !invitations.length && (
        <CreateButton look="plain" icon="link" text={t("Create invitation link")} create={create} />
      )}
    </>
  );
}

function SendLink({ link, ...look }: { link: LinkInfo; isMain: boolean; label?: string }): JSX.Element | null {
  return link.url ? <Sending {...look} link={async () => (await waitForSaves(), link)} /> : null;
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
  /** The button's extra classes. */
  look: string;
  icon: string;
  text: string;
  create: () => Promise<unknown>;
}

/** A button that creates a link. Errors appear directly below it, where the user is looking. */
function CreateButton({ look, icon, text, create }: CreateProps): JSX.Element {
  const work = useAsyncAction();
  return (
    <div class="buttons">
      <button type="button" class={`button ${look}`} aria-disabled={work.isBusy} onClick={() => work.run(create)}>
        <Icon name={icon} />
        {text}
      </button>
      <FieldError id="create-link-error" error={work.error} />
    </div>
  );
}
