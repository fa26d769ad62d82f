/** The panel's rows for public links, invitation links and file requests. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { shortDate } from "../../../lib/format.ts";
import { plural, t, translate } from "../../../lib/language.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import type { Team } from "../../../lib/teams.ts";
import { type AsyncAction, useAsyncAction } from "../../../ui/forms.ts";
import { Icon } from "../../../ui/parts.tsx";
import { download, hasReaders } from "../../files/later.ts";
import { isWorking } from "../links.ts";
import { LongList } from "../views/long_list.tsx";
import { Sending } from "../views/share_buttons.tsx";
import { joinDetails } from "../views/summary.ts";
import { getLinkKind, type LinkKind, SharedItem } from "./item.ts";
import { describeLinkAccess, LINK_KINDS, LinkProblem, LinkTile } from "./link_kinds.tsx";
import { addLink, createReadLink, showLink } from "./link_view.tsx";
import { HideLocation, WithheldFiles } from "./locations.tsx";
import { closePanel, showView, View } from "./navigation.tsx";
import { InheritedLinkRow } from "./other_access.tsx";
import { showPrivateRequest } from "./received_files.tsx";
import { resumeLink } from "./resume_link.tsx";
import { Button, CurrentAccess, Row } from "./rows.tsx";

interface Props {
  item: SharedItem;
  work: AsyncAction;
}

export function LinkSection({ item, work }: Props): JSX.Element {
  const { file } = item;
  const { enabled, audience = {}, privateRequests } = item.access.data!;
  const [hidePosition, setHidePosition] = useState(true);
  const [first, ...others] = item.listLinks("public");
  // The next link is for someone else, so it hides locations again.
  useEffect(() => setHidePosition(true), [!!first]);
  // A team's folder, or one that receives files, shouldn't be one tap away from becoming public.
  const isForGroup = file.isFolder &&
    (!!audience.people || !!audience.invitationLinks || item.listLinks("request").length > 0);
  const canSend = enabled && !isForGroup && !others.length && (!first || (!!first.url && isWorking(first)));
  const inherited = item.listInherited().filter(({ linkId }) => linkId);
  const { isAtHome } = startupData;
  return (
    <section class={file.fileId ? "divided" : undefined}>
      {!!audience.people && <h3 class="group-title">{t("Links for other people")}</h3>}
      {!enabled && <p class="hint">{t("Public links are turned off on this server.")}</p>}
      <ul>
        <KindRow item={item} work={work} kind="public" hidePosition={hidePosition} />
      </ul>
      {canSend && (
        <>
          {!first && <HideLocation item={item} isChecked={hidePosition} change={setHidePosition} />}
          {isAtHome && <p class="hint">{t("Links only work on this local network.")}</p>}
          {isAtHome && file.entries && (
            <div class="buttons send-buttons">
              <Button look="main" run={() => download(file.entries!).then(closePanel)}>
                <Icon name="download" />
                {t("Download to send elsewhere")}
              </Button>
            </div>
          )}
          <Sending
            label={t("Send public link on WhatsApp")}
            isMain={!isAtHome && !audience.people}
            link={() => first ? item.getSendable(first) : createReadLink(item, "public", hidePosition)}
          />
        </>
      )}
      {(first ? [first, ...others].some((link) => link.hidePosition) : canSend && hidePosition) && (
        <WithheldFiles item={item} />
      )}
      <ul>
        {inherited.map((grant) => (
          <InheritedLinkRow
            key={`${grant.linkId} ${grant.fileId}`}
            grant={grant}
            team={item.team}
            work={work}
          />
        ))}
        {file.isFolder && file.fileId && (
          <>
            {!item.isEditor && <KindRow item={item} work={work} kind="invitation" />}
            <KindRow item={item} work={work} kind="request" />
            {privateRequests.map((link) => <PrivateRequestRow key={link.linkId} link={link} team={item.team} />)}
          </>
        )}
      </ul>
    </section>
  );
}

/** One row for all of the item's links of one kind. */
function KindRow(
  { item, work, kind, hidePosition }: Props & { kind: LinkKind; hidePosition?: boolean },
): JSX.Element | null {
  const links = item.listLinks(kind);
  const { name, several, off } = LINK_KINDS[kind];
  const picture = <LinkTile kind={kind} isOn={links.some(isWorking)} />;
  if (links.length === 1) return <LinkRow item={item} work={work} link={links[0]} title={translate(name)} />;
  if (links.length) {
    const status = t(plural("{n} active link", "{n} active links"), { n: links.filter(isWorking).length });
    return (
      <Row
        picture={picture}
        title={translate(several)}
        status={status}
        open={() => showView(() => <LinkList item={item} kind={kind} />)}
      />
    );
  }
  const { enabled, audience = {}, privateRequests } = item.access.data!;
  if (!enabled || (kind === "request" && privateRequests.length)) return null;
  // "Off" would be untrue while a link to a parent folder or an album reaches the item.
  const isInherited = kind === "public" ? audience.publicLinks : kind === "invitation" && audience.invitationLinks;
  // A shared folder's file requests go in private folders.
  const unused = kind === "request" && hasReaders(audience) && !item.isEditor
    ? t("For receiving files privately")
    : translate(off);
  return (
    <Row picture={picture} title={translate(name)} status={isInherited ? t("For this item only") : unused}>
      <Button
        look="plain action"
        isDisabled={work.isBusy}
        run={() => work.run(() => addLink(item, kind, hidePosition))}
      >
        {t("Create")}
        <span class="sr">{` ${translate(name)}`}</span>
      </Button>
    </Row>
  );
}

function PrivateRequestRow({ link, team }: { link: LinkInfo; team: Team | undefined }): JSX.Element {
  const isOn = isWorking(link);
  return (
    <Row
      picture={<LinkTile kind="request" isOn={isOn} />}
      title={translate(LINK_KINDS.request.name)}
      status={isOn ? t("Files go to “{name}”", { name: link.name ?? "" }) : <LinkProblem link={link} />}
      open={() => showPrivateRequest(link, showLink, team)}
    />
  );
}

function LinkRow({ item, work, link, title }: Props & { link: LinkInfo; title: string }): JSX.Element {
  const isOn = isWorking(link);
  const status = joinDetails(describeLinkAccess(link), link.until && t("until {day}", { day: shortDate(link.until) }));
  return (
    <Row
      picture={<LinkTile kind={getLinkKind(link)} isOn={isOn} />}
      title={title}
      status={isOn ? status : <LinkProblem link={link} />}
      open={() => showLink(item, link)}
    >
      {link.state === "suspended" && (
        <Button
          look="plain action"
          run={() => work.run(() => resumeLink(link, () => item.changeLink(link)))}
        >
          {t("Turn back on")}
        </Button>
      )}
    </Row>
  );
}

function LinkList({ item, kind }: { item: SharedItem; kind: LinkKind }): JSX.Element {
  const work = useAsyncAction();
  const { name, several } = LINK_KINDS[kind];
  const footer = item.access.data!.enabled && (
    <Button
      isDisabled={work.isBusy}
      run={() => work.run(() => addLink(item, kind))}
    >
      {t("Add another link")}
    </Button>
  );
  return (
    <View title={translate(several)} subtitle={item.file.name} error={work.error} footer={footer}>
      <CurrentAccess of={item.access}>
        {() => (
          <LongList rows={item.listLinks(kind)}>
            {(link) => (
              <LinkRow
                key={link.linkId}
                item={item}
                work={work}
                link={link}
                title={link.label || joinDetails(translate(name), shortDate(link.createdAt))}
              />
            )}
          </LongList>
        )}
      </CurrentAccess>
    </View>
  );
}
