/** The parts of the Share dialog that create and send links: public links and invitation links. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { t } from "../../../lib/language.ts";
import { type Loaded, useLoaded } from "../../../lib/loading.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { FieldError, Icon } from "../../../ui/parts.tsx";
import { isWorking, previewSharing, type Shareable } from "../links.ts";
import { type Access, confirmRevealingUploads } from "./access.ts";
import type { ItemLinks } from "./item_links.ts";
import { LinkEditor, waitForSaves } from "./link.tsx";
import { HideLocation, WithheldFiles } from "./locations.tsx";
import { Sending } from "./share_buttons.tsx";

interface Props {
  links: ItemLinks;
  access: Loaded<Access>;
}

export function LinkPanel({ file, links, access }: Props & { file: Shareable }): JSX.Element {
  const { byWay, isEnabled, preview } = links;
  // Whether the next link hides photo locations. It's reset after each link, because the next is for someone else.
  const [hidePosition, setHidePosition] = useState(true);
  const { data: withheld, error } = useLoaded(() => previewSharing(file, { withWithheld: true }));
  const hasPhotos = preview.hasPhotos || !!withheld?.withheldCount;
  const create = async () => {
    if (!await confirmRevealingUploads(access, "link")) return;
    const link = await links.create({ access: "read", hidePosition });
    setHidePosition(true);
    return link;
  };
  const [first] = byWay.link;
  const hidesAny = first ? byWay.link.some((link) => link.hidePosition && link.access !== "drop") : hidePosition;
  const isHome = !!startupData.isAtHome;
  // Keep the send buttons mounted after they create the first link, so they can report if the browser blocked them.
  const sendsOne = isEnabled && byWay.link.length < 2 && (!first || (!!first.url && isWorking(first)));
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
      {sendsOne && <Sending isMain={!isHome} link={() => first ? getSendable(first, links) : create()} />}
      {byWay.link.map((link) => (
        <LinkEditor
          key={link.linkId}
          link={link}
          links={links}
          access={access}
          hasPhotos={hasPhotos}
          copyIsMain={isHome && link === first}
        >
          {!sendsOne && <SendLink link={link} links={links} isMain={!isHome && link === byWay.link.find(isWorking)} />}
        </LinkEditor>
      ))}
      {isEnabled && (first
        ? <CreateButton look="plain" icon="plus" text={t("Add another link")} create={create} />
        : <CreateButton look={isHome ? "main wide" : "wide"} icon="link" text={t("Create link")} create={create} />)}
      {isEnabled && hasPhotos && hidesAny && <WithheldFiles {...withheld ?? { isPartlyChecked: !!error }} />}
    </>
  );
}

export function InvitationLinks({ links, access }: Props): JSX.Element {
  const invitations = links.byWay.people;
  const create = async () => await confirmRevealingUploads(access, "people") && links.create({ access: "join_read" });
  return (
    <>
      {invitations.length > 0 && <h3>{t("Invitation link")}</h3>}
      {invitations.map((link) => (
        <LinkEditor key={link.linkId} link={link} links={links} access={access}>
          <p class="hint">{t("Anyone with this link can sign in and join the folder, even people you've removed.")}</p>
          <SendLink link={link} links={links} isMain={false} label={t("Send invitation on WhatsApp")} />
        </LinkEditor>
      ))}
      {links.isEnabled && !invitations.length && (
        <CreateButton look="plain" icon="link" text={t("Create invitation link")} create={create} />
      )}
    </>
  );
}

export function SendLink(
  { link, links, ...look }: { link: LinkInfo; links: ItemLinks; isMain: boolean; label?: string },
): JSX.Element | null {
  if (!isWorking(link)) return <p class="hint">{t("This link doesn't work at the moment, so you can't send it.")}</p>;
  return link.url ? <Sending {...look} link={() => getSendable(link, links)} /> : null;
}

/** Return a link once its options are saved, unless it has expired while the dialog was open. */
async function getSendable(link: LinkInfo, links: ItemLinks): Promise<LinkInfo | undefined> {
  await waitForSaves();
  if (isWorking(link)) return link;
  links.update({ ...link, state: "expired" });
}

export function HomeOnlyNote(): JSX.Element {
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
export function CreateButton({ look, icon, text, create }: CreateProps): JSX.Element {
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
