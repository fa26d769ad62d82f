/** Remove a person from one item or from everything, after one question that says what they'll keep. */
import type { JSX } from "preact";
import { call, type Requests } from "../../../lib/api.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { formatList } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { useLoaded } from "../../../lib/loading.ts";
import type { ShareEntry } from "../../../lib/rpc_types.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { Shown } from "../../../ui/loading_states.tsx";
import { showView, View } from "../panel/navigation.tsx";
import { Button, Effect, FileTile, Row } from "../panel/rows.tsx";
import { getSharedName } from "./summary.ts";

type RemovalRequest = Requests["SharingService/UnshareFile"];

export interface RemovalOutcome {
  text: string;
  /** Whether sharing the item again would undo everything. */
  canUndo: boolean;
}

/** Remove a share, and the person's shares inside it. Return nothing if the user cancels. */
export function removeFromItem({ shareToken }: ShareEntry, who: string): Promise<RemovalOutcome | undefined> {
  return showView((close) => <RemovalQuestion who={who} request={{ shareToken }} close={close} />);
}

/** Remove all of a person's shares. Return nothing if the user cancels. */
export function removeFromEverything(email: string, who: string): Promise<RemovalOutcome | undefined> {
  return showView((close) => (
    <RemovalQuestion who={who} request={{ sharedWithEmail: email, scope: "everything" }} close={close} />
  ));
}

interface Props {
  who: string;
  request: RemovalRequest;
  close: (outcome?: RemovalOutcome) => void;
}

function RemovalQuestion({ who, request, close }: Props): JSX.Element {
  const work = useAsyncAction();
  const preview = useLoaded(() => call("SharingService/UnshareFile", { ...request, preview: true }));
  const { removed = [], removedCount = 0, keptAbove = [] } = preview.data ?? {};
  const unlistedCount = removedCount - removed.length;
  const remove = async () => {
    const removal = await call("SharingService/UnshareFile", request);
    close({
      text: removal.keptAbove
        ? t("You removed one share, but {who} still has access through another.", { who })
        : t("You removed {who}.", { who }),
      canUndo: removal.removedCount === 1,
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
        {({ links: { grants: invitationsAbove = [], publicLinks: n = 0 } = {} }) => (
          <>
            <ul>
              {removed.map((share) => <ShareRow key={share.shareToken} entry={share} />)}
              {unlistedCount > 0 && (
                <li class="hint">{t(plural("{n} more item", "{n} more items"), { n: unlistedCount })}</li>
              )}
            </ul>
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
              {n > 0 && (
                <Effect icon="globe">
                  {t(plural("{n} public link will still work.", "{n} public links will still work."), { n })}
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

function ShareRow({ entry }: { entry: ShareEntry }): JSX.Element {
  const name = entry.path ? entry.path.slice(1) : getSharedName(entry);
  const status = entry.isFolder && t("And everything in it");
  return <Row picture={<FileTile name={name} isFolder={entry.isFolder} />} title={name} status={status} />;
}

function quoteNames(names: string[]): string {
  return formatList([...new Set(names)].map((name) => t("“{name}”", { name: withoutMarks(name) })));
}
