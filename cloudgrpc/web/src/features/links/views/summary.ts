/** Describe a link in one line. */
import { shortDateTime, size } from "../../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { isInvitation } from "../links.ts";

const STATE_LABELS: Record<string, Message> = {
  expired: msg("expired"),
  used_up: msg("limit reached"),
  trashed: msg("in the trash"),
  suspended: msg("suspended after a server restore"),
  taken_down: msg("disabled by an admin"),
  all_suspended: msg("disabled by an admin"),
};

/** Return a one-line summary of a link's state, limits and usage. */
export function summariseLink(link: LinkInfo): string {
  const { access, until, maxDownloads } = link;
  const [state, done] = [STATE_LABELS[link.state ?? ""], Number(link.downloads ?? 0)];
  const end = until && t("until {day}", { day: shortDateTime(new Date(until)) });
  if (isInvitation(link)) {
    const joined = t(plural("{n} person joined", "{n} people joined"), { n: Number(link.visits ?? 0) });
    return [state && translate(state), t(access === "join_write" ? "can edit" : "can view"), end, joined].filter(
      Boolean,
    )
      .join(" · ");
  }
  return [
    state && translate(state),
    access === "drop" && t("upload only"),
    access === "upload" && t("download and upload"),
    end,
    link.hasPassword && t("password-protected"),
    link.hidePosition && t("location hidden"),
    t(plural("opened once", "opened {n} times"), { n: Number(link.visits ?? 0) }),
    access !== "drop" &&
    (maxDownloads
      ? t(plural("{done} of {n} download", "{done} of {n} downloads"), { done, n: maxDownloads })
      : t(plural("{n} download", "{n} downloads"), { n: done })),
    link.sentBytes && t("{size} transferred", { size: size(link.sentBytes) }),
    access !== "read" &&
    t("{size} of {limit} received", { size: size(link.uploadedBytes), limit: size(link.maxUploadBytes) }),
  ].filter(Boolean).join(" · ");
}
