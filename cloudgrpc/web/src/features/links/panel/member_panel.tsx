/** The Share panel for editors and viewers. It has no email addresses, no member list and no one else's links. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../../../lib/api.ts";
import { plural, t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { isTeamAddress } from "../../../lib/teams.ts";
import { type AsyncAction, useAsyncAction } from "../../../ui/forms.ts";
import { countPublicLinks, type Entry, PublicMark } from "../../files/index.ts";
import { fetchAudience, type Shareable, toShareable } from "../links.ts";
import { shareCopy } from "../views/share_copy.tsx";
import { SharedItem } from "./item.ts";
import { LinkSection } from "./link_rows.tsx";
import { OwnRow } from "./members.tsx";
import { MembersLink } from "./members_link.tsx";
import { View } from "./navigation.tsx";
import {
  Button,
  CurrentAccess,
  describeRole,
  DownloadLogNote,
  getName,
  Initials,
  Row,
  ShareTitle,
  TeamOwnerRow,
  Tile,
} from "./rows.tsx";

export function MemberPanel({ entry }: { entry: Entry }): JSX.Element {
  const file = toShareable([entry]);
  const work = useAsyncAction();
  const access = useFresh(
    async () => {
      const [{ audience = {} }, { permission, ownerEmail }] = await Promise.all([
        fetchAudience(file),
        call("FileService/ResolvePath", { folderId: entry.id }),
      ]);
      const canEdit = permission === "write";
      // The count includes the owner, but not the user.
      const otherCount = (audience.people ?? 1) - 1;
      const isTeam = isTeamAddress(ownerEmail);
      return {
        owner: audience.grants?.[0] ?? {},
        isTeam,
        otherCount,
        canEdit,
        isPublic: canEdit && countPublicLinks(audience) > 0,
      };
    },
    "",
    { reloadAfter: ["SharingService/CreateLink", "SharingService/ChangeLink", "SharingService/EndLink"] },
  );
  const subtitle = access.data && !access.error && (
    <>
      {access.data.isPublic && <PublicMark />}
      {access.data.isTeam
        ? t("Only managers can add or remove people")
        : t("Only {who} can change access", { who: getName(access.data.owner) })}
    </>
  );
  const footer = <Button run={() => shareCopy([entry])}>{t("Share a copy…")}</Button>;
  return (
    <View title={<ShareTitle file={file} />} subtitle={subtitle} footer={footer} error={work.error}>
      <CurrentAccess of={access}>
        {({ owner, isTeam, otherCount: n, canEdit, isPublic }) => (
          <>
            <section class="audience-claim">
              <h3 class="group-title">{t("Members")}</h3>
              <ul>
                {isTeam
                  ? <TeamOwnerRow name={getName(owner)} />
                  : (
                    <Row picture={<Initials person={owner} />} title={getName(owner)}>
                      <span class="quiet">{t("Owner")}</span>
                    </Row>
                  )}
                {(canEdit || !n) && <OwnRow role={describeRole(canEdit)} />}
                {n > 0 && (
                  <Row
                    picture={<Tile icon="people" />}
                    title={canEdit
                      ? t(plural("{n} other person", "{n} other people"), { n })
                      : t(plural("You and {n} other person", "You and {n} other people"), { n })}
                    status={!canEdit && t("You can view")}
                  />
                )}
                <MembersLink file={file} />
              </ul>
            </section>
            {isPublic && !isTeam && <PublicRow file={file} />}
          </>
        )}
      </CurrentAccess>
      {access.data?.isTeam && access.data.canEdit && <EditorLinks file={file} work={work} />}
      {access.data?.isTeam && <DownloadLogNote />}
    </View>
  );
}

function PublicRow({ file }: { file: Shareable }): JSX.Element {
  return (
    <ul class="divided">
      <Row
        picture={<Tile icon="globe" look="square public" />}
        title={t(file.isFolder ? "This folder has a public link" : "This file has a public link")}
        status={t("Anyone who has it will see your changes")}
      />
    </ul>
  );
}

function EditorLinks({ file, work }: { file: Shareable; work: AsyncAction }): JSX.Element {
  const [item] = useState(() => new SharedItem(file, true));
  useEffect(() => {
    let stop = () => {};
    item.watch(() => new Promise<void>((resolve) => stop = resolve));
    return () => stop();
  }, []);
  // The server only previews a link for someone who may create it, which excludes editors who joined by link.
  const canLink = !!item.photos.state.value.data;
  return (
    <CurrentAccess of={item.access}>
      {({ audience }) => (
        <>
          {countPublicLinks(audience) > item.listLinks("public").filter(({ state }) => state !== "suspended").length &&
            <PublicRow file={file} />}
          {canLink && <LinkSection item={item} work={work} />}
        </>
      )}
    </CurrentAccess>
  );
}
