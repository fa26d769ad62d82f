/** The list of nodes, and one node. */
import type { JSX } from "preact";
import { duration } from "../../../lib/format.ts";
import { Link } from "../../../lib/router.tsx";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { call, num } from "../../lib/api.ts";
import { Bar } from "../../ui/charts.tsx";
import { nodes, useLive } from "../../lib/live.ts";
import { Badge, Item, Pairs, Table, Titled } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { count, dated, percent, reasonText, type Sentence, sizeOf, t } from "../../lib/texts.ts";
import { drain, removeNode, revokeNode, scrub, undrain } from "./actions.tsx";
import { addNode } from "./adding.tsx";

const STATES: Record<string, [Sentence, string]> = {
  offline: ["offline", "bad"],
  draining: ["draining", "busy"],
  drained: ["empty", ""],
};

function NodeState({ node }: { node: NodeInfo }): JSX.Element {
  return <Badge of={STATES[node.status ?? ""] ?? (node.reason ? ["takes no new chunks", "warn"] : ["online", "ok"])} />;
}

function why(node: NodeInfo): string {
  if (node.status === "offline") return t("No heartbeat for {time}.", { time: duration(num(node.heartbeatAgeS)) });
  if (node.status === "drained") return t("It can be removed.");
  if (node.status !== "draining") return reasonText(node.reason);
  return t("{n} copies to move", { n: num(node.copiesLeft) }) + timeLeft(node.drainSecondsLeft);
}

export function timeLeft(seconds = 0): string {
  return seconds > 0 ? `, ${t("about {time}", { time: duration(seconds) })}` : "";
}

function latency({ latencyMs = 0, status }: NodeInfo): string {
  return latencyMs < 0 || status === "offline" ? "–" : `${count(Math.ceil(latencyMs))}\u00a0ms`;
}

function NodeActions({ node, class: style }: { node: NodeInfo; class?: string }): JSX.Element {
  return (
    <span class="buttons end">
      {node.drainingSince
        ? <ActionButton class={style} name="Stop draining" run={() => undrain(node)} />
        : <ActionButton class={style} name="Drain" run={() => drain(node)} />}
      <ActionButton class={style} name="Remove" run={() => removeNode(node)} />
    </span>
  );
}

export function NodeTable({ hasActions }: { hasActions?: boolean }): JSX.Element {
  return (
    <Table
      rows={nodes.value}
      id="nodeId"
      columns={[
        ["Node", (node) => <Link href={`/admin/nodes/${node.nodeId}`}>{node.nodeId}</Link>],
        ["State", (node) => <NodeState node={node} />],
        ["Full", (node) => <Bar name={node.nodeId} part={node.storageUsed} all={node.storageCapacity} />, "fill"],
        ["Used", (node) => sizeOf(node.storageUsed, node.storageCapacity), "num"],
        ["Latency", latency, "num"],
        ["Why", (node) => why(node) || null, "quiet full"],
        ["", (node) => hasActions && <NodeActions node={node} class="plain" />],
      ]}
    />
  );
}

export function NodesPage(): JSX.Element {
  const trust = useLive(() => call("ListCertificates", {}), nodes.value.length);
  return (
    <Titled title={t("Nodes")} actions={<ActionButton class="main" name="Add a node" run={addNode} />}>
      <NodeTable hasActions />
      <ul class="items">
        {trust.data?.invites?.map(({ nodeId: node, createdAt, expiresAt }) => (
          <Item
            key={createdAt}
            icon="key"
            title={t("Waiting for {node}", { node })}
            text={t("The code ends: {time}", { time: dated(expiresAt) })}
          >
            <ActionButton class="plain" name="Revoke" run={() => revokeNode(node)} />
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
  const state = <NodeState node={node} />;
  return (
    <Titled
      title={id}
      actions={
        <>
          <ActionButton
            name="Scrub"
            run={() => scrub(id)}
          />
          {certificate && <ActionButton name="Revoke" run={() => revokeNode(id)} />}
          <NodeActions node={node} />
        </>
      }
    >
      <Bar name={t("Used")} part={node.storageUsed} all={node.storageCapacity} />
      <Pairs
        of={[
          ["State", state],
          ["Why", why(node)],
          ["Copies that cannot move", node.copiesStuck],
          ["Address", `${node.host}:${node.port}`],
          ["Zone", node.zone],
          ["Used", sizeOf(node.storageUsed, node.storageCapacity)],
          ["Chunks", count(node.chunkCount)],
          ["Health", percent(node.healthScore)],
          ["Latency", latency(node)],
          ["Failed calls", percent(node.errorRate)],
          ["Last scrub", dated(node.scrubbedAt)],
          ["Running scrub", node.scrubProgress && percent(node.scrubProgress)],
          ["Damaged copies", count(node.scrubBad)],
          ["Joined", dated(node.registeredAt)],
          ["Certificate ends", certificate && dated(certificate.expiresAt)],
        ]}
      />
    </Titled>
  );
}
