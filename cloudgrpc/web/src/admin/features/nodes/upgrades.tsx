/** List and upgrade nodes that aren't running the same release as the server. */
import type { JSX } from "preact";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { call } from "../../lib/api.ts";
import { nodeListResponse, nodes } from "../../lib/live_updates.ts";
import { Copyable } from "../../ui/fields.tsx";
import { Item } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";

const STATES: Record<string, Message> = {
  refused: msg("This node's owner doesn't allow upgrades from the server."),
  allowed: msg("Ready to upgrade."),
  fetching: msg("Downloading the upgrade…"),
  waiting: msg(
    "Waiting to upgrade. The upgrade will start when it's this node's turn and all its files are available on other nodes.",
  ),
  switching: msg("Installing the upgrade…"),
  failed: msg("Upgrade failed: {reason}"),
};

export function nodeVersion(node: NodeInfo): string {
  return node.version || t("old");
}

export function Upgrades(): JSX.Element | null {
  const { offeredVersion: version, upgradeLine } = nodeListResponse.value;
  const behind = nodes.value.filter((node) => node.version !== version);
  const due = behind.filter((node) => ["allowed", "failed"].includes(node.upgrade ?? "")).map((node) => node.nodeId);
  const upgrade = () =>
    confirmAction({
      title: t("Upgrade these nodes to {version}?", { version }),
      lines: [
        due.join(", "),
        t("Nodes will be upgraded one at a time, and all files will stay available. If an upgrade fails, that node will be rolled back."),
      ],
      button: t("Upgrade"),
      submit: () => Promise.all(due.map((nodeId) => call("ChangeNode", { nodeId, upgrade: true }))),
    });
  if (!version || !behind.length) return null;
  return (
    <section>
      <h2>{t("Nodes not yet upgraded to {version}", { version })}</h2>
      <ul class="items">
        {behind.map(({ nodeId, upgrade: state, upgradeReason: reason }) => (
          <Item
            key={nodeId}
            icon={state === "failed" ? "warning" : "node"}
            title={nodeId!}
            text={translate(STATES[state ?? ""] ?? msg("This node can't be upgraded from the server."), { reason })}
          />
        ))}
      </ul>
      {due.length > 0 && <ActionButton name={t("Upgrade")} run={upgrade} />}
      <p>{t("To upgrade a machine manually, run this command on it.")}</p>
      <Copyable text={upgradeLine!} button={t("Copy command")} />
    </section>
  );
}
