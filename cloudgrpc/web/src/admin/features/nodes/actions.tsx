/** Node actions (drain, limit, remove, readmit, repair and so on), with the same prompts as the command line. */
import { ApiError } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { call, num } from "../../lib/api.ts";
import { cluster } from "../../lib/live_updates.ts";
import { formatCount, readmitHint } from "../../lib/texts.ts";
import { Check, Field } from "../../ui/fields.tsx";
import { TruncatedList } from "../../ui/parts.tsx";
import { confirmAction } from "../../ui/confirmations.tsx";

/** Describe what's wrong with a drain. The node must be draining, or come from a request with `previewDrain`. */
export function listDrainWarnings(
  { drainCopiesWanted = 0, drainCopiesBefore = 0, drainBytesShort }: NodeInfo,
): string[] {
  const fewer = t("There won't be enough nodes left, so each file will have only {n} of its {all} copies.", {
    n: drainCopiesWanted,
    all: drainCopiesBefore,
  });
  const noRoom = t(
    "The other online nodes need at least {size} more space. The drain won't finish until you add a node or free up space.",
    { size: size(num(drainBytesShort)) },
  );
  return [...(drainCopiesWanted < drainCopiesBefore ? [fewer] : []), ...(num(drainBytesShort) ? [noRoom] : [])];
}

export async function drain({ nodeId: node }: NodeInfo, before = ""): Promise<unknown> {
  const { nodes = [] } = await call("ListAllNodes", { previewDrain: node });
  const others = nodes.filter((each) => each.nodeId !== node && !each.drainingSince);
  return confirmAction({
    title: t("Drain {node}?", { node }),
    lines: [
      before,
      t("This node's copies will be moved to other nodes. Files will stay available."),
      t("Other nodes currently accepting data: {n}", { n: others.filter((each) => !each.reason).length }),
      ...listDrainWarnings(nodes.find((each) => each.nodeId === node) ?? {}),
    ],
    button: t("Drain {node}", { node }),
    submit: () => call("DrainNode", { nodeId: node }),
  });
}

export function undrain({ nodeId: node }: NodeInfo): Promise<unknown> {
  return confirmAction({
    title: t("Stop draining {node}?", { node }),
    lines: [t("The node will start accepting data again, and copies will be moved back to it.")],
    button: t("Stop draining"),
    submit: () => call("DrainNode", { nodeId: node, undrain: true }),
  });
}

export function gigabytesToBytes(gigabytes: string): string {
  return Math.round(+gigabytes * 2 ** 30).toFixed();
}

export function limitCapacity({ nodeId: node, limitBytes, offeredBytes }: NodeInfo): Promise<unknown> {
  const now = num(limitBytes) ? String(+(num(limitBytes) / 2 ** 30).toFixed(2)) : "";
  return confirmAction({
    title: t("Limit capacity for {node}", { node }),
    lines: [
      t("This node offers {size} of storage. Leave the field empty for no limit.", { size: size(num(offeredBytes)) }),
    ],
    fields: (
      <Field
        label={t("Capacity (GB)")}
        name="gb"
        type="number"
        min="0.01"
        max="1048576"
        step="any"
        defaultValue={now}
      />
    ),
    button: t("Limit"),
    submit: ({ gb }) => call("ChangeNode", { nodeId: node, limitBytes: gigabytesToBytes(gb) }),
  });
}

export function trustAgain({ nodeId: node }: NodeInfo): Promise<unknown> {
  return confirmAction({
    title: t("Trust {node} again?", { node }),
    lines: [
      t("The copies on this node will count as valid again. Like a new node, it will receive more data as it proves reliable."),
    ],
    button: t("Trust again"),
    submit: () => call("ChangeNode", { nodeId: node, trust: true }),
  });
}

export async function removeNode(info: NodeInfo): Promise<unknown> {
  const node = info.nodeId;
  const request = { nodeId: node, lost: info.status === "offline" };
  const preview = () => call("RemoveNode", { ...request, dryRun: true });
  const loss = await preview();
  if (loss.copies && !request.lost) {
    const words = t("{node} still stores copies. Drain it before you remove it.", { node });
    return info.drainingSince ? toast(words) : drain(info, words);
  }
  const atRisk = num(loss.filesAtRisk);
  const offline = Object.entries(loss.filesByOfflineNode ?? {}).sort();
  return confirmAction({
    title: t("Remove {node}?", { node }),
    lines: [
      loss.chunksLost
        ? t(
          plural(
            "{n} file is stored only on {node} and will be lost if you remove the node.",
            "{n} files are stored only on {node} and will be lost if you remove the node.",
          ),
          { n: num(loss.filesLost), node },
        )
        : !atRisk && !loss.nodesUnchecked && t("No files will be lost."),
      atRisk > 0 && t(
        plural(
          "{n} file will depend on offline nodes, and will be lost if they don't come back: {nodes}",
          "{n} files will depend on offline nodes, and will be lost if they don't come back: {nodes}",
        ),
        { n: atRisk, nodes: offline.map(([id, files]) => `${id} (${formatCount(files)})`).join(", ") },
      ),
      describeUnchecked(loss.nodesUnchecked),
      !loss.chunksLost && !atRisk && cluster.value.chunks?.unreachable &&
      t("Some files can only be recovered if another offline node comes back online."),
      readmitHint(),
    ],
    fields: <TruncatedList names={loss.files} all={num(loss.filesLost)} />,
    typed: loss.chunksLost && node,
    button: t("Remove {node}", { node }),
    isLoss: true,
    submit: async () => {
      // Another node may have failed while the dialog was open.
      const latest = await preview();
      if (num(latest.chunksLost) > num(loss.chunksLost) || num(latest.filesAtRisk) > atRisk) {
        throw new ApiError(
          "loss_grew",
          t("The cluster's status has changed, and removing this node would lose more data than shown. Cancel and try again."),
        );
      }
      await call("RemoveNode", request);
      navigate("/admin/nodes", { replace: true });
      return t("{node} was removed.", { node });
    },
  });
}

function describeUnchecked(nodes: string[] = []): string {
  return nodes.length
    ? t("More copies may be missing, because these nodes are still being checked: {nodes}", { nodes: nodes.join(", ") })
    : "";
}

export function readmitNode(removed: string[]): Promise<unknown> {
  return confirmAction({
    title: t("Readmit a removed node?"),
    lines: [
      t("The node will be able to rejoin with its old data folder, and its files will be moved to other nodes."),
      t("Removed nodes: {nodes}", { nodes: removed.join(", ") }),
    ],
    fields: <Field label={t("Name")} name="node" required defaultValue={removed.length === 1 ? removed[0] : ""} />,
    button: t("Readmit node"),
    submit: async ({ node }) => {
      await call("ChangeNode", { nodeId: node, readmit: true });
      return t("{node} was readmitted. Select Add node and enter the same name to get a new join code.", { node });
    },
  });
}

export function revokeNode(node?: string): Promise<unknown> {
  return confirmAction({
    title: t("Revoke certificates and join codes for {node}?", { node }),
    lines: [t("The gateway will reject this node and rebuild its copies from the other nodes.")],
    button: t("Revoke"),
    isLoss: true,
    submit: () => call("RevokeNode", { nodeId: node }),
  });
}

export function repair(): Promise<unknown> {
  return confirmAction({
    title: t("Start repair?"),
    lines: [t("A repair rebuilds missing copies immediately. The cluster also rebuilds them automatically.")],
    fields: <Check name="now" label={t("Check every node, and don't wait for offline nodes")} />,
    button: t("Repair"),
    submit: async ({ now }) => {
      const found = await call("StartRepair", { now: !!now });
      const started = t("Repair started. Chunks with too few copies: {n}. Lost chunks: {lost}.", {
        n: num(found.chunksMissing),
        lost: num(found.chunksLost),
      });
      const offline = num(found.chunksUnreachable) &&
        t("Some files can't be read or repaired until the node that stores them is back online.");
      return [started, offline, describeUnchecked(found.nodesUnchecked), num(found.chunksLost) ? readmitHint() : ""]
        .filter(Boolean).join(" ");
    },
  });
}

export function scrub(node = ""): Promise<unknown> {
  return confirmAction({
    title: t(node ? "Scrub {node}?" : "Scrub all nodes?", { node }),
    lines: [t("A scrub reads every chunk and replaces any damaged copies.")],
    button: t("Scrub"),
    submit: async () => {
      await call("StartScrub", { nodeId: node });
      return t("Scrub started. Results will appear on each node's page.");
    },
  });
}
