/** The node list and node detail pages. */
import type { JSX } from "preact";
import { translateCoded } from "../../../lib/catalogue.ts";
import { duration } from "../../../lib/format.ts";
import { language, type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";
import { call, num } from "../../lib/api.ts";
import { nodes, useLive } from "../../lib/live_updates.ts";
import { formatCount, formatPercent, formatTimestamp, formatUsage } from "../../lib/texts.ts";
import { Bar } from "../../ui/charts.tsx";
import { Badge, Item, KeyValueList, Section, Table } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/confirmations.tsx";
import {
  drain,
  limitCapacity,
  listDrainWarnings,
  readmitNode,
  removeNode,
  revokeNode,
  scrub,
  trustAgain,
  undrain,
} from "./actions.tsx";
import { addNode } from "./add_node.tsx";
import { nodeVersion, Upgrades } from "./upgrades.tsx";

const STATES: Record<string, [Message, string]> = {
  offline: [msg("offline"), "bad"],
  draining: [msg("draining"), "busy"],
  drained: [msg("drained"), ""],
};

function NodeState({ node }: { node: NodeInfo }): JSX.Element {
  if (node.unreachable) return <Badge of={[t("unreachable"), node.status === "offline" ? "bad" : "warn"]} />;
  if (node.distrustedSince && node.status === "online") return <Badge of={[t("untrusted"), "bad"]} />;
  const [words, tone] = STATES[node.status ?? ""] ??
    (node.reason ? [msg("not accepting chunks"), "warn"] : [msg("online"), "ok"]);
  return <Badge of={[translate(words), tone]} />;
}

function statusReason(node: NodeInfo): string {
  if (node.status === "offline" && node.unreachable) {
    return t("The node is sending heartbeats, but no gateway can read from it.");
  }
  if (node.status === "offline") return t("No heartbeat for {time}.", { time: duration(num(node.heartbeatAgeS)) });
  if (node.status === "drained") return t("You can now remove this node.");
  if (node.status !== "draining") {
    return translateCoded("problem", node.problem) ?? node.reason ?? "";
  }
  const progress = t(plural("{n} copy to move", "{n} copies to move"), { n: num(node.copiesLeft) }) +
    (num(node.drainBytesShort) ? "" : timeLeftSuffix(node.drainSecondsLeft));
  return [progress, ...listDrainWarnings(node)].join(" · ");
}

export function timeLeftSuffix(seconds = 0): string {
  return seconds > 0 ? ` · ${t("about {time}", { time: duration(seconds) })}` : "";
}

function formatLatency({ latencyMs = 0, status }: NodeInfo): string {
  return latencyMs < 0 || status === "offline" ? "–" : `${formatCount(Math.ceil(latencyMs))}\u00a0ms`;
}

/** Use bits rather than bytes, because that is how internet connections are advertised. */
function formatSpeed(bytesS = 0): string {
  const mbitS = (bytesS * 8 / 1e6).toLocaleString(language.value, { maximumSignificantDigits: 2 });
  return bytesS ? `${mbitS}\u00a0Mbit/s` : "–";
}

function NodeActions({ node, class: style }: { node: NodeInfo; class?: string }): JSX.Element {
  return (
    <span class="buttons end">
      {node.drainingSince
        ? <ActionButton class={style} name={t("Stop draining")} run={() => undrain(node)} />
        : <ActionButton class={style} name={t("Drain")} run={() => drain(node)} />}
      <ActionButton class={style} name={t("Remove")} run={() => removeNode(node)} />
    </span>
  );
}

export function NodeTable({ hasActions }: { hasActions?: boolean }): JSX.Element {
  return (
    <Table
      rows={nodes.value}
      id="nodeId"
      columns={[
        [t("Node"), (node) => <Link href={`/admin/nodes/${node.nodeId}`}>{node.nodeId}</Link>],
        [t("Status"), (node) => <NodeState node={node} />],
        [t("Usage"), (node) => <Bar name={node.nodeId} part={node.storageUsed} all={node.storageCapacity} />, "fill"],
        [t("Used"), (node) => formatUsage(node.storageUsed, node.storageCapacity), "num"],
        [t("Connection"), (node) => t(node.way === "tunnel" ? "tunnel" : "inbound")],
        [t("Version"), nodeVersion, "titled"],
        [t("Latency"), formatLatency, "num titled"],
        [t("Read speed"), (node) => formatSpeed(node.readBytesS), "num titled"],
        [t("Reason"), (node) => statusReason(node) || null, "quiet full"],
        ["", (node) => hasActions && <NodeActions node={node} class="plain" />],
      ]}
    />
  );
}

/** Shown only if a node has been removed. */
export function ReadmitButton(): JSX.Element | null {
  const removed = useLive(() => call("ListAllNodes", {}), nodes.value.length).data?.removedNodeIds;
  return removed ? <ActionButton name={t("Readmit node")} run={() => readmitNode(removed)} /> : null;
}

export function NodesPage(): JSX.Element {
  const trust = useLive(() => call("ListCertificates", {}), nodes.value.length);
  return (
    <Section
      title={t("Nodes")}
      actions={
        <>
          <ReadmitButton />
          <ActionButton class="main" name={t("Add node")} run={addNode} />
        </>
      }
    >
      <NodeTable hasActions />
      <Upgrades />
      <ul class="items">
        {trust.data?.invites?.map(({ nodeId: node, createdAt, expiresAt }) => (
          <Item
            key={createdAt}
            icon="key"
            title={t("Waiting for {node}", { node })}
            text={t("Code expires: {time}", { time: formatTimestamp(expiresAt) })}
          >
            <ActionButton class="plain" name={t("Revoke")} run={() => revokeNode(node)} />
          </Item>
        ))}
      </ul>
    </Section>
  );
}

export function NodePage({ id }: { id: string }): JSX.Element {
  const trust = useLive(() => call("ListCertificates", {}));
  const node = nodes.value.find((each) => each.nodeId === id);
  if (!node) return <NodesPage />;
  const certificate = trust.data?.certificates?.findLast((each) => each.nodeId === id && each.isGood);
  const mates = nodes.value.filter((each) =>
    each !== node && each.failureZone && each.failureZone === node.failureZone
  );
  const state = <NodeState node={node} />;
  return (
    <Section
      title={id}
      actions={
        <>
          <ActionButton
            name={t("Scrub")}
            run={() => scrub(id)}
          />
          <ActionButton name={t("Limit")} run={() => limitCapacity(node)} />
          {node.distrustedSince && <ActionButton name={t("Trust again")} run={() => trustAgain(node)} />}
          {certificate && <ActionButton name={t("Revoke")} run={() => revokeNode(id)} />}
          <NodeActions node={node} />
        </>
      }
    >
      <Bar name={t("Used")} part={node.storageUsed} all={node.storageCapacity} />
      <KeyValueList
        of={[
          [t("Status"), state],
          [t("Reason"), statusReason(node)],
          [t("Copies that can't be moved"), node.copiesStuck],
          [t("Address"), `${node.host}:${node.port}`],
          [
            t("Connection"),
            t(
              node.way === "tunnel"
                ? "Tunnel: the node connects to the gateway"
                : "Inbound: the gateway connects to the node's address",
            ),
          ],
          [t("Version"), nodeVersion(node)],
          [t("Zone"), node.zone],
          [t("Shares a machine or zone with"), mates.map((each) => each.nodeId).join(", ")],
          [t("Share of data earned by passing checks"), formatPercent(node.earned)],
          [t("Used"), formatUsage(node.storageUsed, node.storageCapacity)],
          [t("Chunks"), formatCount(node.chunkCount)],
          [t("Health"), formatPercent(node.healthScore)],
          [t("Latency"), formatLatency(node)],
          [t("Read speed"), formatSpeed(node.readBytesS)],
          [t("Write speed"), formatSpeed(node.writeBytesS)],
          [t("Failed requests"), formatPercent(node.errorRate)],
          [t("Last scrub"), formatTimestamp(node.scrubbedAt)],
          [t("Scrub progress"), node.scrubProgress && formatPercent(node.scrubProgress)],
          [t("Damaged copies"), formatCount(node.scrubBad)],
          [t("Joined"), formatTimestamp(node.registeredAt)],
          [t("Certificate expires"), certificate && formatTimestamp(certificate.expiresAt)],
        ]}
      />
    </Section>
  );
}
