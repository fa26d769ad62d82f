/** The node list and node detail pages. */
import type { JSX } from "preact";
import { say } from "../../../lib/catalogue.ts";
import { duration } from "../../../lib/format.ts";
import { language, type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";
import { call, num } from "../../lib/api.ts";
import { nodes, useLive } from "../../lib/live.ts";
import { count, dated, percent, sizeOf } from "../../lib/texts.ts";
import { Bar } from "../../ui/charts.tsx";
import { Badge, Item, Pairs, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { drain, limit, removeNode, revokeNode, scrub, trustAgain, undrain } from "./actions.tsx";
import { addNode } from "./adding.tsx";
import { Upgrades, versionOf } from "./upgrades.tsx";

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

function why(node: NodeInfo): string {
  if (node.status === "offline" && node.unreachable) {
    return t("The node is sending heartbeats, but no gateway can read from it.");
  }
  if (node.status === "offline") return t("No heartbeat for {time}.", { time: duration(num(node.heartbeatAgeS)) });
  if (node.status === "drained") return t("You can now remove this node.");
  if (node.status !== "draining") {
    return say("problem", node.problem) ?? node.reason ?? "";
  }
  return t(plural("{n} copy to move", "{n} copies to move"), { n: num(node.copiesLeft) }) +
    timeLeft(node.drainSecondsLeft);
}

export function timeLeft(seconds = 0): string {
  return seconds > 0 ? ` · ${t("about {time}", { time: duration(seconds) })}` : "";
}

function latency({ latencyMs = 0, status }: NodeInfo): string {
  return latencyMs < 0 || status === "offline" ? "–" : `${count(Math.ceil(latencyMs))}\u00a0ms`;
}

/** Use bits rather than bytes, because that is how internet connections are advertised. */
function speed(bytesS = 0): string {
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
        [t("Used"), (node) => sizeOf(node.storageUsed, node.storageCapacity), "num"],
        [t("Connection"), (node) => t(node.way === "tunnel" ? "tunnel" : "inbound")],
        [t("Version"), versionOf, "titled"],
        [t("Latency"), latency, "num titled"],
        [t("Read speed"), (node) => speed(node.readBytesS), "num titled"],
        [t("Reason"), (node) => why(node) || null, "quiet full"],
        ["", (node) => hasActions && <NodeActions node={node} class="plain" />],
      ]}
    />
  );
}

export function NodesPage(): JSX.Element {
  const trust = useLive(() => call("ListCertificates", {}), nodes.value.length);
  return (
    <Titled title={t("Nodes")} actions={<ActionButton class="main" name={t("Add node")} run={addNode} />}>
      <NodeTable hasActions />
      <Upgrades />
      <ul class="items">
        {trust.data?.invites?.map(({ nodeId: node, createdAt, expiresAt }) => (
          <Item
            key={createdAt}
            icon="key"
            title={t("Waiting for {node}", { node })}
            text={t("Code expires: {time}", { time: dated(expiresAt) })}
          >
            <ActionButton class="plain" name={t("Revoke")} run={() => revokeNode(node)} />
          </Item>
        ))}
      </ul>
    </Titled>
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
    <Titled
      title={id}
      actions={
        <>
          <ActionButton
            name={t("Scrub")}
            run={() => scrub(id)}
          />
          <ActionButton name={t("Limit")} run={() => limit(node)} />
          {node.distrustedSince && <ActionButton name={t("Trust again")} run={() => trustAgain(node)} />}
          {certificate && <ActionButton name={t("Revoke")} run={() => revokeNode(id)} />}
          <NodeActions node={node} />
        </>
      }
    >
      <Bar name={t("Used")} part={node.storageUsed} all={node.storageCapacity} />
      <Pairs
        of={[
          [t("Status"), state],
          [t("Reason"), why(node)],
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
          [t("Version"), versionOf(node)],
          [t("Zone"), node.zone],
          [t("Shares a machine or zone with"), mates.map((each) => each.nodeId).join(", ")],
          [t("Share of data earned by passing checks"), percent(node.earned)],
          [t("Used"), sizeOf(node.storageUsed, node.storageCapacity)],
          [t("Chunks"), count(node.chunkCount)],
          [t("Health"), percent(node.healthScore)],
          [t("Latency"), latency(node)],
          [t("Read speed"), speed(node.readBytesS)],
          [t("Write speed"), speed(node.writeBytesS)],
          [t("Failed requests"), percent(node.errorRate)],
          [t("Last scrub"), dated(node.scrubbedAt)],
          [t("Scrub progress"), node.scrubProgress && percent(node.scrubProgress)],
          [t("Damaged copies"), count(node.scrubBad)],
          [t("Joined"), dated(node.registeredAt)],
          [t("Certificate expires"), certificate && dated(certificate.expiresAt)],
        ]}
      />
    </Titled>
  );
}
