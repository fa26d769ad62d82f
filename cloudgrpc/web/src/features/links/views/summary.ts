/** Describe a link in one line. */
import { moment, size } from "../../../lib/format.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { isInvitation } from "../links.ts";
import { t } from "./words.ts";

const STATES: Record<string, Parameters<typeof t>[0]> = {
  expired: "expired",
  used_up: "used up",
  trashed: "in the trash",
  suspended: "suspended after a restore",
  taken_down: "stopped by an operator",
  all_suspended: "stopped by an operator",
};

/** Return a link's state, limits and use in one line. */
export function summaryOf(link: LinkInfo): string {
  const { access, until, maxDownloads } = link;
  const [state, done] = [STATES[link.state ?? ""], Number(link.downloads ?? 0)];
  const end = until && t("until {day}", { day: moment(new Date(until)) });
  if (isInvitation(link)) {
    const joined = t("{n} people joined", { n: Number(link.visits ?? 0) });
    return [state && t(state), t(access === "join_write" ? "can change" : "can read"), end, joined].filter(Boolean)
      .join(" · ");
  }
  return [
    state && t(state),
    access === "drop" && t("upload only"),
    access === "upload" && t("download and upload"),
    end,
    link.hasPassword && t("with password"),
    link.hidePosition && t("without position"),
    t("opened {n} times", { n: Number(link.visits ?? 0) }),
    access !== "drop" &&
    (maxDownloads ? t("{done} of {n} downloads", { done, n: maxDownloads }) : t("{n} downloads", { n: done })),
    link.sentBytes && t("{size} sent", { size: size(link.sentBytes) }),
    access !== "read" &&
    t("{size} of {limit} received", { size: size(link.uploadedBytes), limit: size(link.maxUploadBytes) }),
  ].filter(Boolean).join(" · ");
}
