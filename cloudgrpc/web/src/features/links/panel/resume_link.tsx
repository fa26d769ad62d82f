/** Ask before turning a team's link back on. Its creator may have left, and its item may now be confidential. */
import type { JSX } from "preact";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { shortDate } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { isInManagersFolder, translateTeamPath } from "../../../lib/team_paths.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { Icon } from "../../../ui/parts.tsx";
import { describeKind, joinDetails } from "../views/summary.ts";
import { describeLinkAccess } from "./link_kinds.tsx";
import { showView, View } from "./navigation.tsx";
import { Button, FileTile, Initials, Row } from "./rows.tsx";

type Resume = () => Promise<unknown>;

/** A person's own link is turned back on without a question. */
export function resumeLink(link: LinkInfo, resume: Resume): Promise<unknown> {
  if (!link.creatorEmail) return resume();
  return showView((close) => <ResumeQuestion link={link} resume={resume} close={close} />);
}

function ResumeQuestion({ link, resume, close }: { link: LinkInfo; resume: Resume; close: () => void }): JSX.Element {
  const work = useAsyncAction();
  const { name = "", path = "", isFolder, creatorEmail = "" } = link;
  const footer = (
    <>
      <Button run={close}>{t("Cancel")}</Button>
      <Button look="main" isDisabled={work.isBusy} run={() => work.run(() => resume().then(() => close()))}>
        {t("Turn back on")}
      </Button>
    </>
  );
  return (
    <View
      title={t("Turn this link back on?")}
      subtitle={joinDetails(describeKind(link), link.label)}
      error={work.error}
      footer={footer}
    >
      <ul>
        <Row
          picture={<FileTile name={name} isFolder={isFolder} />}
          title={name}
          status={joinDetails(withoutMarks(translateTeamPath(path)), describeLinkAccess(link))}
        />
        <Row
          picture={<Initials person={{ email: creatorEmail }} />}
          title={creatorEmail}
          status={joinDetails(
            t("Created this link ({day})", { day: shortDate(link.createdAt) }),
            link.isCreatorGone && t("No longer has this access, but may still have the link"),
          )}
        />
      </ul>
      {isInManagersFolder(path) && (
        <div class="note warn">
          <Icon name="warning" />
          <p>
            {t(
              isFolder
                ? "This folder is in Managers only. The link will also give access to anything added to it later."
                : "This file is in Managers only. The link will also give access to any future versions.",
            )}
          </p>
        </div>
      )}
    </View>
  );
}
