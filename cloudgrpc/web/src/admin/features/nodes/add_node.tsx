/** Add a node: show the command to run on its machine and the join code, then wait for the node to join. */
import type { JSX } from "preact";
import { ApiError } from "../../../lib/api.ts";
import { formatCommand } from "../../../lib/commands.ts";
import { type Message, msg, t, translate } from "../../../lib/language.ts";
import type { InviteNodeResponse, SystemEvent } from "../../../lib/rpc_types.ts";
import { call, currentAdmin, num, stream } from "../../lib/api.ts";
import { cluster, nodes } from "../../lib/live_updates.ts";
import { Copyable, Field } from "../../ui/fields.tsx";
import { confirmAction, showInfoDialog } from "../../ui/confirmations.tsx";
import { gigabytesToBytes } from "./actions.tsx";

const RECENT_EVENTS = 50_000;
const LOOPBACK = /^(127\.|localhost\b|\[?::1\b)/;
// These values end up in a shell command, so the patterns exclude anything that a shell would interpret.
const NAME_PATTERN = "[a-z0-9][a-z0-9\\-]{0,62}";
const HOST = "[A-Za-z0-9:][A-Za-z0-9.:\\-]*";

export async function addNode(): Promise<unknown> {
  const { authorities, certificates = [] } = await call("ListCertificates", {});
  const all = nodes.value;
  const names = [...all, ...certificates, ...await fetchRemovalEvents()].map((each) => each.nodeId ?? "");
  const number = 1 + Math.max(0, ...names.map((name) => num(/^node(\d+)$/.exec(name)?.[1])));
  const canJoinRemotely = authorities && currentAdmin.value?.acceptsRemoteNodes;
  const isHere = !canJoinRemotely && all.every((each) => each.way !== "tunnel" && LOOPBACK.test(each.host ?? ""));
  return confirmAction({
    title: t("Add node"),
    lines: [
      !authorities &&
      t(
        "Without certificates, nodes can only run on the gateway's machine. To use another machine, first run: {command}",
        {
          command: formatCommand("certs init"),
        },
      ),
    ],
    fields: (
      <div class="two">
        <Field
          label={t("Name")}
          name="node"
          required
          pattern={NAME_PATTERN}
          title="a-z 0-9 -"
          defaultValue={`node${number}`}
        />
        <Field
          label={t("Capacity (GB)")}
          name="capacity"
          required
          type="number"
          min="0.01"
          step="any"
          defaultValue={String(+(num(all.at(-1)?.storageCapacity) / 2 ** 30).toFixed(2) || 100)}
        />
        <Field
          label={t("Node address")}
          name="host"
          required
          pattern={HOST}
          defaultValue={isHere ? "127.0.0.1" : authorities ? "0.0.0.0" : ""}
        />
        <Field
          label={t("Node port")}
          name="port"
          required
          type="number"
          min="1"
          max="65535"
          defaultValue={String(1 + Math.max(9000, ...all.map((each) => num(each.port))))}
        />
        {authorities && (
          <div class="full">
            <Field
              label={t("Gateway address for this node (optional)")}
              name="gateway"
              placeholder="drive.example.org:50051"
            />
          </div>
        )}
      </div>
    ),
    button: t("Continue"),
    submit: async ({ node, capacity, host, port, gateway }) => {
      if (isOnline(node)) throw new ApiError("node_online", t("{node} already exists and is online.", { node }));
      const invite = authorities &&
        await call("InviteNode", { nodeId: node, address: gateway.trim(), limitBytes: gigabytesToBytes(capacity) });
      const command = `cloudgrpc node ${node} ${+port} ${+capacity} --host ${host} ${
        invite ? "--join -" : currentAdmin.value?.nodeOptions
      }`;
      const setup = invite && !LOOPBACK.test(host) ? `${invite.line} --capacity ${+capacity}` : "";
      return () =>
        showInfoDialog(t("Add node"), <JoinInstructions node={node} setup={setup} command={command} invite={invite} />);
    },
  });
}

/** Fetch recent node removals. A removed node's folder can't rejoin, so we avoid suggesting its name again. */
async function fetchRemovalEvents(): Promise<SystemEvent[]> {
  const afterId = String(Math.max(0, num(cluster.value.lastEventId) - RECENT_EVENTS));
  const found = [];
  for await (const events of stream("StreamSystemEvents", { types: ["node.removed"], afterId, stopAtEnd: true })) {
    found.push(...events);
  }
  return found;
}

function isOnline(node: string): boolean {
  return nodes.value.some((each) => each.nodeId === node && each.status !== "offline");
}

function JoinInstructions(
  { node, setup, command, invite }: { node: string; setup: string; command: string; invite?: InviteNodeResponse },
): JSX.Element {
  const isLate = Date.parse(cluster.value.askedAt ?? "") > Date.parse(invite?.expiresAt ?? "");
  const [words, tone]: [Message, string] = isOnline(node)
    ? [msg("{node} has joined"), "ok"]
    : isLate
    ? [msg("Code expired"), "bad"]
    : [msg("Waiting for {node}"), "busy"];
  return (
    <>
      <p>{t(invite ? "Run this command on the new machine." : "Run this command on the gateway's machine.")}</p>
      <Copyable isSecret={!!setup} text={setup || command} button={t("Copy")} />
      {setup && (
        <>
          <p>
            {t(
              "The command above installs a service on Debian or Ubuntu. On other systems, run the command below instead.",
            )}
          </p>
          <Copyable text={command} button={t("Copy command")} />
        </>
      )}
      {invite && (
        <>
          <p>{t("Enter this code when prompted. It can be used once and expires after 15 minutes.")}</p>
          <Copyable isSecret text={invite.code!} button={t("Copy code")} />
          {LOOPBACK.test(invite.address!) && (
            <p class="note warn">
              {t("This code points to {address}, so it will only work on the gateway's machine.", {
                address: invite.address,
              })}
            </p>
          )}
        </>
      )}
      <p role="status">
        <span class={`badge ${tone}`}>{translate(words, { node })}</span>
      </p>
    </>
  );
}
