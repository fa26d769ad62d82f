/** The Share panel for editors and viewers. It has no email addresses, no member list and no link that grants access. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { plural, t } from "../../../lib/language.ts";
import { useFresh } from "../../../lib/loading.ts";
import { type Entry, PublicMark } from "../../files/index.ts";
import { fetchAudience, toShareable } from "../links.ts";
import { shareCopy } from "../views/share_copy.tsx";
import { OwnRow } from "./members.tsx";
import { MembersLink } from "./members_link.tsx";
import { View } from "./navigation.tsx";
import { Button, CurrentAccess, describeRole, getName, Initials, Row, ShareTitle, Tile } from "./rows.tsx";

export function MemberPanel({ entry }: { entry: Entry }): JSX.Element {
  const file = toShareable([entry]);
  const access = useFresh(async () => {
    const [{ audience = {} }, { permission }] = await Promise.all([
      fetchAudience(file),
      call("FileService/ResolvePath", { folderId: entry.id }),
    ]);
    const canEdit = permission === "write";
    // The count includes the owner, but not the user.
    const otherCount = (audience.people ?? 1) - 1;
    return { owner: audience.grants?.[0] ?? {}, otherCount, canEdit, isPublic: canEdit && !!audience.publicLinks };
  });
  const subtitle = access.data && !access.error && (
    <>
      {access.data.isPublic && <PublicMark />}
      {t("Only {who} can change access", { who: getName(access.data.owner) })}
    </>
  );
  const footer = <Button run={() => shareCopy([entry])}>{t("Share a copy…")}</Button>;
  return (
    <View title={<ShareTitle file={file} />} subtitle={subtitle} footer={footer}>
      <CurrentAccess of={access}>
        {({ owner, otherCount: n, canEdit, isPublic }) => (
          <>
            <section class="audience-claim">
              <h3 class="group-title">{t("Members")}</h3>
              <ul>
                <Row picture={<Initials person={owner} />} title={getName(owner)}>
                  <span class="quiet">{t("Owner")}</span>
                </Row>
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
            {isPublic && (
              <ul class="divided">
                <Row
                  picture={<Tile icon="globe" look="square public" />}
                  title={t(file.isFolder ? "This folder has a public link" : "This file has a public link")}
                  status={t("Anyone who has it will see your changes")}
                />
              </ul>
            )}
          </>
        )}
      </CurrentAccess>
    </View>
  );
}
