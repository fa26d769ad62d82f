/** What needs an operator, in the gateway's order, each with its remedy. */
import type { ComponentChildren, JSX } from "preact";
import { duration } from "../../../lib/format.ts";
import type { Concern } from "../../../lib/rpc_types.ts";
import { Link } from "../../../ui/link.tsx";
import { num } from "../../lib/api.ts";
import { cluster, nodes } from "../../lib/live.ts";
import { reasonText } from "../../lib/texts.ts";
import { Bar } from "../../ui/charts.tsx";
import { Item } from "../../ui/parts.tsx";
import { ActionButton } from "../../ui/questions.tsx";
import { addNode, repair, timeLeft } from "../nodes/index.ts";
import { checkCluster, ClockItem, reclaim, reconcile } from "../upkeep/index.ts";
import { type Sentence, t } from "./words.ts";

const GRAVE = ["lost", "unreadable", "no_writes", "database_empty", "offline", "unreachable"];

export function Concerns(): JSX.Element {
  return (
    <ul class="items">
      {cluster.value.concerns?.map((concern) => {
        const { kind = "", nodeId = "", message } = concern;
        const [title, text, remedy] = nodeId ? ofNode(concern) : ofCluster(concern);
        return (
          <Item
            key={title === message ? title : kind + nodeId}
            icon="warning"
            tone={GRAVE.includes(kind) ? "bad" : "warn"}
            title={title}
            text={text}
          >
            {remedy}
          </Item>
        );
      })}
      {cluster.value.clockUnconfirmed && <ClockItem />}
    </ul>
  );
}

type Told = [title: string, text?: ComponentChildren, remedy?: ComponentChildren];

function ofNode({ kind = "", nodeId: node, message = "" }: Concern): Told {
  const found = nodes.value.find((each) => each.nodeId === node) ?? {};
  const titles: Record<string, Sentence> = {
    offline: "{node} has been offline for {time}",
    unreachable: "{node} runs, but no gateway can read from it",
    cut_off: "This gateway cannot read from {node}",
    refusing: "{node} takes no new chunks",
    unwell: "{node} is unhealthy",
    node_full: "{node} is nearly full",
    strays: "{node} has too many unknown files, so nothing is deleted there",
  };
  const advice: Record<string, Sentence> = {
    offline: "Start it again. If the machine is lost, remove it.",
    unreachable: "Its copies do not count. Check its port, line and disk.",
    cut_off: "Its copies count while another gateway can.",
  };
  const open = <Link class="button" href={`/admin/nodes/${node}`}>{t("Open {node}", { node })}</Link>;
  return [
    titles[kind] ? t(titles[kind], { node, time: duration(num(found.heartbeatAgeS)) }) : message,
    advice[kind] ? t(advice[kind]) : reasonText(found.reason),
    open,
  ];
}

function ofCluster({ kind, message = "" }: Concern): Told {
  const { chunks = {}, totalChunks, paymentsAttention } = cluster.value;
  const add = <ActionButton name={t("Add a node")} run={addNode} />;
  switch (kind) {
    case "lost": {
      const remedy = <ActionButton needs="view" name={t("Check")} run={checkCluster} />;
      return [
        t("{n} chunks have no good copy", { n: num(chunks.lost) }),
        t("Start every node that held them. A check names the files."),
        remedy,
      ];
    }
    case "unreadable":
      return [t("Some files cannot be read"), t("All their copies are on nodes that are offline.")];
    case "no_writes":
      return [t("Uploads need {n} nodes that take data", { n: num(chunks.writeQuorum) }), "", add];
    case "restored": {
      const remedy = <ActionButton name={t("Accept writes")} run={reconcile} />;
      return [t("Nodes and payments are compared with the backup"), "", remedy];
    }
    case "few_nodes":
      return [
        t("Too few nodes: files keep {n} of {all} copies", { n: chunks.copiesWanted, all: chunks.copiesPromised }),
        "",
        add,
      ];
    case "missing": {
      const progress = <Bar isWork name={t("Repair")} part={chunks.whole} all={totalChunks} />;
      const remedy = <ActionButton name={t("Repair")} run={repair} />;
      return [
        t("{n} copies to rebuild", { n: num(chunks.copiesMissing) }) + timeLeft(chunks.repairSecondsLeft),
        progress,
        remedy,
      ];
    }
    case "key_unsaved":
      return [
        t("If the master key is lost, so is every file"),
        t("Back it up on the gateway’s machine: {command}", { command: "cloudgrpc secrets backup FILE" }),
      ];
    case "backup":
      return [t("The backup on the nodes failed or is out of date"), message];
    case "database_empty":
      return [t("The database is empty, but the nodes hold files"), message];
    case "certificate":
      return [t("A certificate expires soon"), message];
    case "pool_full":
      return [
        t("The pool is nearly full"),
        "",
        <span key={kind} class="buttons">
          {add}
          <ActionButton name={t("Free space")} run={reclaim} />
        </span>,
      ];
    case "promised":
      return [t("Nearly all storage is promised to accounts"), t("At the limit, nobody can join or buy."), add];
    case "payments": {
      const remedy = <Link class="button" href="/admin/payments">{t("Decide")}</Link>;
      return [t("{n} payments need a decision", { n: num(paymentsAttention) }), "", remedy];
    }
    default:
      return [message];
  }
}
