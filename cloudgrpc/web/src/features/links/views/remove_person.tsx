/** Remove a person from one item or from everything, after one question that says what they'll keep. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import type { Requests } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { formatList } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { LinkInfo, ShareEntry } from "../../../lib/rpc_types.ts";
import { account } from "../../../lib/session.ts";
import { formatPath } from "../../../lib/team_paths.ts";
import { callAs, type Team } from "../../../lib/teams.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { LinkTile } from "../panel/link_kinds.tsx";
import { showView, View } from "../panel/navigation.tsx";
import { Button, Effect, FileTile, Row } from "../panel/rows.tsx";
import { fetchCreatedAccess, findEndingAccess } from "./leaver.ts";
import { getSharedName } from "./summary.ts";
import { EndingKeys, leaveManagement } from "./team_roles.tsx";

type RemovalRequest = Requests["SharingService/UnshareFile"];

export interface RemovalOutcome {
  text: string;
  /** Whether sharing the item again would undo everything. */
  canUndo: boolean;
}

/** Remove a share, and the person's shares inside it. Return nothing if the user cancels. */
export function removeFromItem(share: ShareEntry, who: string, team?: Team): Promise<RemovalOutcome | undefined> {
  const { shareToken, sharedWithEmail: email } = share;
  return showView((close) => <RemovalQuestion {...{ who, email, team, close }} request={{ shareToken }} />);
}

/** Remove all of a person's shares. Return nothing if the user cancels. */
export function removeFromEverything(email: string, who: string, team?: Team): Promise<RemovalOutcome | undefined> {
  return showView((close) => (
    <RemovalQuestion {...{ who, email, team, close }} request={{ sharedWithEmail: email, scope: "everything" }} />
  ));
}

interface Props {
  who: string;
  email: string | undefined;
  team: Team | undefined;
  request: RemovalRequest;
  close: (outcome?: RemovalOutcome) => void;
}

async function fetchPreview({ email, team, request }: Omit<Props, "who" | "close">) {
  const [preview, created] = await Promise.all([
    callAs(team, "SharingService/UnshareFile", { ...request, preview: true }),
    team && fetchCreatedAccess(team, email),
  ]);
  return { ...preview, ending: team && created && findEndingAccess(team, created, preview) };
}

/** A link can only be kept once it's suspended. Its creator has been removed by then, so a failure isn't fatal. */
async function keepLinks(team: Team | undefined, linkIds: string[]): Promise<void> {
  try {
    for (const linkId of linkIds) await callAs(team, "SharingService/ChangeLink", { linkId });
  } catch (error) {
    showView(() => (
      <View title={t("Some links weren't kept")} error={error}>
        <p class="small">{t("The person was removed. To keep their links, open Manage team, then Links.")}</p>
      </View>
    ));
  }
}

function RemovalQuestion({ who, email, team, request, close }: Props): JSX.Element {
  const work = useAsyncAction();
  const preview = useLoaded(() => fetchPreview({ email, team, request }));
  const [keptIds, setKeptIds] = useState<string[]>([]);
  const { removed = [], removedCount = 0, keptAbove = [], ending } = preview.data ?? {};
  const isLeaving = email === account.value?.email && removed.some(({ fileId }) => fileId === team?.folderId);
  const suspendedCount = (ending?.links.length ?? 0) - keptIds.length;
  const unlistedCount = removedCount - removed.length;
  const remove = async () => {
    const removal = await callAs(team, "SharingService/UnshareFile", request);
    if (isLeaving) return leaveManagement();
    await keepLinks(team, keptIds);
    close({
      text: removal.keptAbove
        ? t("You removed one share, but {who} still has access through another.", { who })
        : t("You removed {who}.", { who }),
      canUndo: removal.removedCount === 1 && !ending?.links.length,
    });
  };
  const footer = (
    <>
      <Button run={close}>{t("Cancel")}</Button>
      <Button look="bad" isDisabled={work.isBusy || !preview.data} run={() => work.run(remove)}>
        {t(work.isBusy ? "Removing access…" : "Remove")}
      </Button>
    </>
  );
  return (
    <View title={t("Remove access?")} subtitle={who} error={work.error} footer={footer}>
      <Shown of={preview}>
        {({ links: { grants: invitationsAbove = [], publicLinks = 0, suspendedLinks = 0 } = {} }) => (
          <>
            <ul>
              {removed.map((share) => <ShareRow key={share.shareToken} entry={share} team={team} />)}
              {unlistedCount > 0 && (
                <li class="hint">{t(plural("{n} more item", "{n} more items"), { n: unlistedCount })}</li>
              )}
            </ul>
            {ending && <EndingKeys keys={ending.keys} />}
            {ending && (
              <EndingLinks links={ending.links} keptIds={keptIds} setKeptIds={isLeaving ? undefined : setKeptIds} />
            )}
            <ul class="effects">
              {keptAbove.length > 0 && (
                <Effect icon="people">
                  {t("They'll still have access through {folders}. To stop that, remove them there too.", {
                    folders: quoteNames(keptAbove.map(getSharedName)),
                  })}
                </Effect>
              )}
              {invitationsAbove.length > 0 && (
                <Effect icon={PERSON_ADD}>
                  {t("If they have an invitation link to {folders}, they can join again.", {
                    folders: quoteNames(invitationsAbove.map(({ filename = "" }) => filename)),
                  })}
                </Effect>
              )}
              {publicLinks - suspendedLinks > suspendedCount && (
                <Effect icon="globe">
                  {t(plural("{n} public link will still work.", "{n} public links will still work."), {
                    n: publicLinks - suspendedLinks - suspendedCount,
                  })}
                </Effect>
              )}
              <Effect icon="copy">{t("They'll keep any copies already made.")}</Effect>
            </ul>
          </>
        )}
      </Shown>
    </View>
  );
}

interface EndingLinksProps {
  links: LinkInfo[];
  keptIds: string[];
  /** Undefined for a manager who is leaving, and so can't keep anything. */
  setKeptIds: ((linkIds: string[]) => void) | undefined;
}

function EndingLinks({ links, keptIds, setKeptIds }: EndingLinksProps): JSX.Element | null {
  if (!links.length) return null;
  const toggle = (id: string) =>
    setKeptIds?.(keptIds.includes(id) ? keptIds.filter((other) => other !== id) : [...keptIds, id]);
  return (
    <section>
      <h3 class="group-title">{t("Links that will be suspended")}</h3>
      <ul>
        {links.map(({ linkId = "", name, label }) => {
          const title = name || t("Link to an album or selection");
          return (
            <Row
              key={linkId}
              picture={<LinkTile kind="public" isOn={keptIds.includes(linkId)} />}
              title={title}
              status={label}
            >
              {setKeptIds && (
                <label class="check">
                  <input
                    type="checkbox"
                    aria-label={`${t("Keep")}: ${title}`}
                    checked={keptIds.includes(linkId)}
                    onChange={() => toggle(linkId)}
                  />
                  {t("Keep")}
                </label>
              )}
            </Row>
          );
        })}
      </ul>
      {setKeptIds && <p class="hint">{t("If you keep a link, this person will still be able to open it.")}</p>}
    </section>
  );
}

function ShareRow({ entry, team }: { entry: ShareEntry; team: Team | undefined }): JSX.Element {
  const name = entry.path ? formatPath(team, entry.path).slice(1) : getSharedName(entry);
  const status = entry.isFolder && t("And everything in it");
  return <Row picture={<FileTile name={name} isFolder={entry.isFolder} />} title={name} status={status} />;
}

function quoteNames(names: string[]): string {
  return formatList([...new Set(names)].map((name) => t("“{name}”", { name: withoutMarks(name) })));
}
