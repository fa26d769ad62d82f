/** Node actions (drain, limit, trust, remove, revoke, repair and scrub), with the same prompts as the command line. */
import { ApiError } from "../../../lib/api.ts";
import { size } from "../../../lib/format.ts";
import { plural, t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import type { NodeInfo } from "../../../lib/rpc_types.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { call, num } from "../../lib/api.ts";
import { cluster, nodes } from "../../lib/live_updates.ts";
import { Check, Field } from "../../ui/fields.tsx";
import { TruncatedList } from "../../ui/parts.tsx";
import { confirmAction } from "../../ui/confirmations.tsx";

export function drain({ nodeId: node }: NodeInfo, before = ""): Promise<unknown> {
  const others = nodes.value.filter((each) => each.nodeId !== node && !each.drainingSince);
  const { copiesWanted = 0, copiesPromised } = cluster.value.chunks ?? {};
  return confirmAction({
    title: t("Drain {node}?", { node }),
    lines: [
      before,
      t("This node's copies will be moved to other nodes. Files will stay available."),
      t("Other nodes currently accepting data: {n}", { n: others.filter((each) => !each.reason).length }),
      others.length > 0 && others.length < copiesWanted &&
      t("There won't be enough nodes left, so each file will have only {n} of its {all} copies.", {
        n: others.length,
        all: copiesPromised,
      }),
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
        : t("No files will be lost."),
      !loss.chunksLost && cluster.value.chunks?.unreachable &&
      t("Some files can only be recovered if another offline node comes back online."),
      t("The node won't be able to rejoin the cluster with the data that's currently on its disk."),
    ],
    fields: <TruncatedList names={loss.files} all={num(loss.filesLost)} />,
    typed: loss.chunksLost && node,
    button: t("Remove {node}", { node }),
    isLoss: true,
    submit: async () => {
      // Another node may have failed while the dialog was open.
      if (num((await preview()).chunksLost) > num(loss.chunksLost)) {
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
    fields: <Check name="now" label={t("Don't wait for nodes that just went offline")} />,
    button: t("Repair"),
    submit: async ({ now }) => {
      const found = await call("StartRepair", { now: !!now });
      return t("Repair started. Chunks with too few copies: {n}. Chunks with no copies: {lost}.", {
        n: num(found.chunksMissing),
        lost: num(found.chunksLost),
      });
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
