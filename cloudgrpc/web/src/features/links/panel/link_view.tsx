/** One link's view. Options are saved as they change, so a password is never left unsaved. */
import type { JSX } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { plural, t, translate } from "../../../lib/language.ts";
import type { Audience, LinkInfo, LinkOptions } from "../../../lib/rpc_types.ts";
import { startupData } from "../../../lib/session.ts";
import type { Team } from "../../../lib/teams.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { Icon } from "../../../ui/parts.tsx";
import { copyLink, isInvitation, isRequest, isWorking } from "../links.ts";
import { Sending } from "../views/share_buttons.tsx";
import { summariseLink } from "../views/summary.ts";
import { getLinkKind, type LinkKind, SharedItem } from "./item.ts";
import { LinkFields } from "./link_fields.tsx";
import { describeLinkAccess, LINK_KINDS, LinkProblem, LinkTile } from "./link_kinds.tsx";
import { showView, View } from "./navigation.tsx";
import { describeSignUpRule } from "./newcomers.ts";
import { addRequest, confirmLinkChange, confirmRevealingUploads, describeUploadReaders } from "./received_files.tsx";
import { resumeLink } from "./resume_link.tsx";
import { Button, CurrentAccess, Row } from "./rows.tsx";

interface Props {
  item: SharedItem;
  link: LinkInfo;
  close: () => void;
}

export async function showLink(item: SharedItem, link: LinkInfo): Promise<void> {
  // On a slow connection, the user may have closed the panel while the link was being created.
  if (item.isOpen) await showView((close) => <LinkView item={item} link={link} close={close} />);
}

export async function createReadLink(
  item: SharedItem,
  kind: LinkKind,
  hidePosition: boolean,
): Promise<LinkInfo | undefined> {
  if (!await confirmRevealingUploads(item, kind, showLink)) return;
  return item.createLink(kind === "public" ? { access: "read", hidePosition } : { access: "join_read" });
}

/** Create a link and show it, unless the user changes their mind. */
export async function addLink(item: SharedItem, kind: LinkKind, hidePosition = true): Promise<void> {
  if (kind === "request") return addRequest(item, showLink);
  const link = await createReadLink(item, kind, hidePosition);
  if (link) showLink(item, link);
}

function LinkView({ item, link: opened, close }: Props): JSX.Element {
  const work = useAsyncAction();
  const [outcome, setOutcome] = useState<{ isSaved?: boolean; error?: unknown }>({});
  const [isCopied, setCopied] = useState(false);
  const [resetCount, setResetCount] = useState(0);
  const address = useRef<HTMLInputElement>(null);
  const link = item.findLink(opened.linkId) ?? opened;
  const isDisabled = !!item.access.data && !item.findLink(opened.linkId);
  useLayoutEffect(() => void (isDisabled && close()), [isDisabled]);
  const kind = getLinkKind(link);
  const words = LINK_KINDS[kind];
  const signUpRule = kind === "invitation" && describeSignUpRule("link");

  const trySaving = async (options: LinkOptions) => {
    try {
      if (await confirmLinkChange(item, item.findLink(link.linkId) ?? link, options, showLink)) {
        await item.changeLink(link, options);
        setOutcome((last) => ({ ...last, isSaved: !last.error }));
        return true;
      }
    } catch (error) {
      if (address.current) setOutcome({ error });
      else {showView(() => (
          <View title={translate(words.name)} subtitle={item.file.name} error={error}>
            {t("Your change wasn't saved.")}
          </View>
        )
        );}
    }
    setResetCount((count) => count + 1);
    return false;
  };
  const save = (options: LinkOptions) => {
    setOutcome({});
    item.queueSave(() => trySaving(options));
  };
  const getSendable = async () => item.access.data ? await item.getSendable(link) : link;
  const copy = async () => {
    // A browser that blocks the clipboard API may still allow copying the selection.
    address.current?.select();
    setCopied(false);
    // Wait for a password that was just typed, or the link could be sent without it.
    const sendable = getSendable();
    const isWritten = await copyLink(sendable.then((saved) => saved ?? {}));
    setCopied(!!await sendable && (isWritten || document.execCommand("copy")));
  };
  const footer = link.url && isWorking(link) && (
    <Sending label={translate(words.send)} link={getSendable}>
      <Button look={startupData.isAtHome ? "main" : ""} run={copy}>
        {(isCopied || kind === "public") && <Icon name={isCopied ? "check" : "globe"} />}
        <span aria-live="polite">{isCopied ? t("Copied") : translate(words.copy)}</span>
      </Button>
    </Sending>
  );
  const siblings = item.listLinks(kind);
  const subtitle = (
    <>
      {withoutMarks(item.file.name)}
      {siblings.length > 1 && ` · ${siblings.indexOf(link) + 1}/${siblings.length}`}
      <span role="status">{outcome.isSaved && ` · ${t("Saved")}`}</span>
    </>
  );
  return (
    <View title={translate(words.name)} subtitle={subtitle} error={outcome.error ?? work.error} footer={footer}>
      <CurrentAccess of={item.access}>
        {({ audience }) => (
          <ul class={kind === "request" ? "audience-claim" : undefined}>
            <Row
              picture={<LinkTile kind={kind} isOn={isWorking(link)} />}
              title={describeReach(link, audience, item.team)}
              status={isWorking(link) ? <span class="sentence">{describeUse(link)}</span> : <LinkProblem link={link} />}
            />
          </ul>
        )}
      </CurrentAccess>
      <input
        ref={address}
        class="input link-address"
        readOnly
        value={link.url}
        placeholder={t("This link can no longer be displayed.")}
        aria-label={translate(words.name)}
      />
      {item.team && link.creatorEmail && <p class="hint">{t("Link created by {who}", { who: link.creatorEmail })}</p>}
      {signUpRule && <p class="hint">{signUpRule}</p>}
      {startupData.isAtHome && <p class="hint">{t("Links only work on this local network.")}</p>}
      {item.access.data && (
        <>
          <LinkFields key={resetCount} item={item} link={link} save={save} />
          <div class="buttons link-actions">
            {link.state === "suspended" && (
              <Button
                look="plain action"
                run={() => work.run(() => resumeLink(link, () => item.changeLink(link)))}
              >
                {t("Turn back on")}
              </Button>
            )}
            <Button
              look="plain action"
              run={() => showView((close) => <DisableQuestion item={item} link={link} close={close} />)}
            >
              {t("Disable link…")}
            </Button>
            {kind !== "invitation" && item.access.data.enabled && (
              <Button
                look="plain action"
                isDisabled={work.isBusy}
                run={() => work.run(() => addLink(item, kind))}
              >
                {t("Add another link")}
              </Button>
            )}
          </div>
        </>
      )}
    </View>
  );
}

function describeReach(link: LinkInfo, audience: Audience | undefined, team: Team | undefined): string {
  if (!isWorking(link)) return t("This link doesn't work at the moment");
  if (isInvitation(link)) {
    return t(
      describeSignUpRule("link")
        ? "Anyone with the link and an account can join"
        : "Anyone with it can sign in and join",
    );
  }
  return isRequest(link) ? describeUploadReaders(audience, team) : describeLinkAccess(link);
}

function describeUse(link: LinkInfo): string {
  const n = Number(link.visits ?? 0);
  if (isInvitation(link)) return n ? t(plural("{n} person joined", "{n} people joined"), { n }) : "";
  if (link.access === "drop" && !link.uploads) return t("Nothing received yet");
  if (!n && !link.downloads && !link.uploads) return t("No account needed");
  return summariseLink({ ...link, until: "", hasPassword: false, hidePosition: false });
}

function DisableQuestion({ item, link, close }: Props): JSX.Element {
  const work = useAsyncAction();
  const footer = (
    <>
      <Button run={close}>{t("Cancel")}</Button>
      <Button look="bad" isDisabled={work.isBusy} run={() => work.run(() => item.disableLink(link).then(close))}>
        {t("Disable link")}
      </Button>
    </>
  );
  return (
    <View title={t("Disable this link?")} subtitle={item.file.name} error={work.error} footer={footer}>
      <p class="small">
        {t(
          isInvitation(link)
            ? "No one will be able to join with this link. People who have already joined will keep their access."
            : "No one will be able to open this link. Your files won't be deleted.",
        )}
      </p>
    </View>
  );
}
