/** Pending shares, former shares that synced computers still have a copy of, and blocked people. */
import type { ComponentChildren, JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { shortDate } from "../../../lib/format.ts";
import { fileKind } from "../../../lib/kinds.ts";
import { t } from "../../../lib/language.ts";
import type { EndedShare, SharedFileEntry } from "../../../lib/rpc_types.ts";
import { confirmAction, toast } from "../../../ui/dialogs.tsx";
import { Icon, KindIcon } from "../../../ui/parts.tsx";

export interface Consent {
  waiting: SharedFileEntry[];
  ended: EndedShare[];
  blocked: string[];
}

const MAX_PENDING_SHARES = 200; // anyone can add to this list; the rest appear once these are answered
const MAX_NAMES = 3;

export async function readConsent(): Promise<Consent> {
  const [{ sharedFiles = [] }, { shares = [] }, { emails = [] }] = await Promise.all([
    call("FileService/GetSharedFiles", { pageSize: MAX_PENDING_SHARES, consent: "waiting" }),
    call("SharingService/ListEndedShares", {}),
    call("SharingService/ListBlocked", {}),
  ]);
  return { waiting: sharedFiles, ended: shares, blocked: emails };
}

function respondToShares(ownerEmail: string, answer: string): Promise<unknown> {
  return call("SharingService/AnswerShares", { ownerEmail, answer });
}

export async function block(who: string): Promise<void> {
  const isSure = await confirmAction({
    title: t("Block {who}?", { who }),
    text: t(
      "Everything they've shared with you will be removed from your list and your devices. You won't receive anything new from them.",
    ),
    button: t("Block"),
  });
  if (isSure) await respondToShares(who, "block");
}

async function removeFormerShare({ ownerEmail, shareName = "" }: EndedShare): Promise<void> {
  const isSure = await confirmAction({
    title: t("Remove “{name}” from your list?", { name: shareName }),
    text: t("Your computers will delete their copies, including any changes that haven't synced yet."),
    button: t("Remove"),
  });
  if (isSure) await call("SharingService/RemoveEndedShare", { ownerEmail, shareName });
}

export function ActionButton(
  { text, of, run, reload, kind = "plain" }: {
    text: string;
    of: string;
    run: () => Promise<unknown>;
    reload: () => void;
    kind?: string;
  },
): JSX.Element {
  const act = () => run().catch((error) => toast(errorText(error))).then(reload);
  return <button type="button" class={`button ${kind}`} aria-label={`${text}: ${of}`} onClick={act}>{text}</button>;
}

export function Waiting({ waiting, reload }: Consent & { reload: () => void }): JSX.Element {
  const owners = [...new Set(waiting.map(({ sharedByEmail = "" }) => sharedByEmail))];
  return (
    <Section
      title={t("Waiting for your response")}
      hint={t(
        "Only accept shares from people you know. Once you accept, future shares from the same person will be accepted automatically.",
      )}
    >
      {owners.map((who) => {
        const names = waiting.filter((share) => share.sharedByEmail === who).map(({ filename }) => filename);
        return (
          <Row
            key={who}
            name={who}
            detail={names.slice(0, MAX_NAMES).join(", ") + (names.length > MAX_NAMES ? ", …" : "")}
          >
            <ActionButton
              text={t("Accept")}
              of={who}
              run={() => respondToShares(who, "accept")}
              reload={reload}
              kind="main"
            />
            <ActionButton text={t("Decline")} of={who} run={() => respondToShares(who, "decline")} reload={reload} />
            <ActionButton text={t("Block")} of={who} run={() => block(who)} reload={reload} />
          </Row>
        );
      })}
    </Section>
  );
}

export function FormerSharesAndBlocked({ ended, blocked, reload }: Consent & { reload: () => void }): JSX.Element {
  return (
    <>
      <Section
        title={t("No longer shared")}
        hint={t(
          "These items will stay on your synced computers for a limited time. Copy anything you want to keep to another folder.",
        )}
      >
        {ended.map((share) => {
          const { ownerEmail, shareName = "", keptUntil = "" } = share;
          return (
            <Row
              key={`${ownerEmail}/${shareName}`}
              icon={<KindIcon kind={share.isFolder ? "folder" : fileKind(shareName)} />}
              name={shareName}
              detail={`${ownerEmail} · ${t("until {day}", { day: shortDate(keptUntil) })}`}
            >
              <ActionButton text={t("Remove")} of={shareName} run={() => removeFormerShare(share)} reload={reload} />
            </Row>
          );
        })}
      </Section>
      <Section title={t("Blocked people")}>
        {blocked.map((who) => (
          <Row key={who} name={who}>
            <ActionButton text={t("Unblock")} of={who} run={() => respondToShares(who, "unblock")} reload={reload} />
          </Row>
        ))}
      </Section>
    </>
  );
}

function Section(
  { title, hint, children }: { title: string; hint?: string; children: JSX.Element[] },
): JSX.Element | null {
  if (!children.length) return null;
  return (
    <section class="consent" aria-label={title}>
      <h2>{title}</h2>
      {hint && <small>{hint}</small>}
      <ul class="items">{children}</ul>
    </section>
  );
}

function Row(
  { icon = <Icon name="person" />, name, detail, children }: {
    icon?: JSX.Element;
    name: string;
    detail?: string;
    children: ComponentChildren;
  },
): JSX.Element {
  return (
    <li>
      {icon}
      <div>
        <b>{name}</b>
        <small>{detail}</small>
      </div>
      <span class="buttons">{children}</span>
    </li>
  );
}
