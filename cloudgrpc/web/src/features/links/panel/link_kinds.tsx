/** How each kind of link looks and is described. */
import type { JSX } from "preact";
import { msg, t } from "../../../lib/language.ts";
import type { LinkInfo } from "../../../lib/rpc_types.ts";
import { PERSON_ADD } from "../../../ui/later_icons.ts";
import { describeState } from "../views/summary.ts";
import type { LinkKind } from "./item.ts";
import { Tile } from "./rows.tsx";

export const LINK_KINDS = {
  public: {
    icon: "globe",
    name: msg("Public link"),
    several: msg("Public links"),
    off: msg("Off · for people without an account"),
    send: msg("Send on WhatsApp"),
    copy: msg("Copy public link"),
  },
  invitation: {
    icon: PERSON_ADD,
    name: msg("Invitation link"),
    several: msg("Invitation links"),
    off: msg("Off · for adding a whole group"),
    send: msg("Send invitation on WhatsApp"),
    copy: msg("Copy invitation"),
  },
  request: {
    icon: "inbox",
    name: msg("File request"),
    several: msg("File requests"),
    off: msg("Off · for receiving files"),
    send: msg("Send request on WhatsApp"),
    copy: msg("Copy request link"),
  },
};

export function LinkTile({ kind, isOn }: { kind: LinkKind; isOn?: boolean }): JSX.Element {
  return (
    <Tile icon={LINK_KINDS[kind].icon} look={!isOn ? "square unset" : kind === "public" ? "square public" : "square"} />
  );
}

export function describeLinkAccess({ access, hasPassword }: LinkInfo): string {
  if (access === "join_read") return t("Anyone who joins can view");
  if (access === "join_write") return t("Anyone who joins can edit");
  if (hasPassword) return t("Anyone with the link and password");
  if (access === "drop") return t("Anyone with the link can upload");
  return t(access === "upload" ? "Anyone with the link can download and upload" : "Anyone with the link can download");
}

/** Why a link doesn't work. An "active" one has expired since it was fetched. */
export function LinkProblem({ link: { state, isCreatorGone, isSuspendedByMove } }: { link: LinkInfo }): JSX.Element {
  const isFromAdmin = state === "taken_down" || state === "all_suspended";
  return (
    <span class={isFromAdmin ? "badge bad" : "badge warn"}>
      <span class="sentence">
        {isSuspendedByMove && state === "suspended"
          ? t("suspended after a move to Managers only")
          : isCreatorGone && state === "suspended"
          ? t("suspended because its creator no longer has enough access")
          : describeState(state === "active" ? "expired" : state)}
      </span>
    </span>
  );
}
