/** One-sentence summaries of the cluster's health and of the risk that the admin has accepted. */
import { plural, t } from "../../../lib/language.ts";
import type { SystemStatusResponse } from "../../../lib/rpc_types.ts";
import { num } from "../../lib/api.ts";

export function riskText({ acceptedRisk }: SystemStatusResponse): string {
  if (acceptedRisk === "disk") {
    return t(
      "Each file is stored on only one disk and will be lost if that disk fails. Add a remote node in another home to keep an extra copy.",
    );
  }
  if (acceptedRisk === "machine") {
    return t(
      "Your files will survive a disk failure, but not fire or theft. Add a remote node in another home to protect them.",
    );
  }
  return "";
}

export function healthText(status: SystemStatusResponse): string {
  const { chunks = {}, concerns = [] } = status;
  const offline = num(status.totalNodes) - num(status.onlineNodes);
  if (concerns.some(({ coded }) => coded?.code === "replaced")) {
    return t("Another server has taken over from this one, so this server will stay read-only.");
  }
  if (status.mode === "moving") return t("This server is read-only because it's being moved to another machine.");
  if (concerns.some(({ coded }) => coded?.code === "master_key_missing")) {
    return t("Files can't be read because a master key is missing.");
  }
  if (num(chunks.lost)) return t("Some files can't be read because they have no intact copies left.");
  if (num(chunks.unreachable)) return t("Some files can't be read until an offline node comes back online.");
  if (status.mode === "restored") return t("The server was restored from a backup and is read-only.");
  if (concerns.some(({ coded }) => coded?.code === "database_fails.writes")) {
    return t("New data can't be saved because the database can't write to its disk.");
  }
  if (concerns.some(({ coded }) => coded?.code === "disk_low.full")) {
    return t("New data can't be saved because the server's disk is full.");
  }
  if (!status.canWrite) return t("New data can't be saved because not enough nodes can store it.");
  if (offline) {
    return t(
      plural(
        "All files are available, but one node is offline.",
        "All files are available, but {n} nodes are offline.",
      ),
      { n: offline },
    );
  }
  if (num(chunks.missing) || num(chunks.whole) && num(chunks.copiesWanted) < num(chunks.copiesPromised)) {
    return t("All files are available, but some don't have enough copies.");
  }
  return t(
    concerns.length
      ? "All files are fully replicated."
      : "Nothing needs your attention. All files are fully replicated.",
  );
}
