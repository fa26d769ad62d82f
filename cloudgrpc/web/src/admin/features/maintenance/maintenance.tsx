/** Cluster maintenance: repair, scrub, consistency check, disk space, backups and the clock. */
import type { JSX } from "preact";
import { formatCommand } from "../../../lib/commands.ts";
import { day, duration, size, time } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { navigate } from "../../../lib/router.ts";
import type { TimelineInfo } from "../../../lib/rpc_types.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { call, num, post } from "../../lib/api.ts";
import { cluster } from "../../lib/live_updates.ts";
import { saveFile } from "../../lib/save_file.ts";
import { formatCount, formatTimestamp, readmitHint } from "../../lib/texts.ts";
import { Check, Field } from "../../ui/fields.tsx";
import { Item, KeyValueList, Section, TruncatedList } from "../../ui/parts.tsx";
import { ActionButton, confirmAction } from "../../ui/confirmations.tsx";
import { repair, scrub } from "../nodes/index.ts";
import { checkCluster } from "./consistency_check.tsx";
import { SearchIndexItem } from "./search_index.tsx";

const CLOCK_TOLERANCE_MS = 600_000; // the same as on the command line

export function MaintenancePage(): JSX.Element {
  const status = cluster.value;
  return (
    <Section title={t("Maintenance")}>
      <ul class="items">
        <Item
          icon="copy"
          title={t("Missing copies")}
          text={t("A repair rebuilds missing copies immediately. The cluster also rebuilds them automatically.")}
        >
          <ActionButton name={t("Repair")} run={repair} />
        </Item>
        <Item
          icon="retry"
          title={t("Damaged copies")}
          text={t("A scrub reads every chunk and replaces any damaged copies.")}
        >
          <ActionButton name={t("Scrub")} run={scrub} />
        </Item>
        <Item
          icon="check"
          title={t("Consistency")}
          text={t("Compares the metadata with what's on the nodes, without changing anything.")}
        >
          <ActionButton needs="view" name={t("Check")} run={checkCluster} />
        </Item>
        <Item icon="trash" title={t("Deleted, not yet freed")} text={size(status.disk?.deletedBytes)}>
          <ActionButton name={t("Free up space")} run={reclaimSpace} />
        </Item>
        <Item
          icon="download"
          title={t("Metadata backup")}
          text={t("The backup doesn't include secrets or chunks, and can only be restored to an empty gateway.")}
        >
          {!status.totalUsers && <ActionButton name={t("Restore")} run={restoreBackup} />}
          <ActionButton
            name={t("Download")}
            run={async () => saveFile(await (await post("BackupMetadata", {})).blob(), "drive", "backup")}
          />
        </Item>
        <SearchIndexItem />
        <ClockItem />
      </ul>
      <KeyValueList
        of={[
          [t("Version"), status.version],
          [t("Started"), formatTimestamp(status.startedAt)],
          [t("Database"), status.database],
          [t("Latest backup on nodes"), formatTimestamp(status.backupMadeAt)],
          [t("Chunks"), formatCount(status.totalChunks)],
          [t("Chunks last counted"), formatTimestamp(status.chunks?.countedAt)],
          [t("Unencrypted data"), size(status.chunks?.bytesUnsealed)],
          [t("Sessions"), formatCount(status.sessions)],
          [t("Unfinished uploads"), formatCount(status.uploads)],
        ]}
      />
    </Section>
  );
}

export function ClockItem(): JSX.Element {
  const { askedAt, clockUnconfirmed } = cluster.value;
  return (
    <Item
      icon="clock"
      title={t("Cluster time: {time}", { time: formatDateTime(new Date(askedAt!)) })}
      text={clockUnconfirmed &&
        t("The clock changed unexpectedly. Expired items won't be deleted until you confirm the time.")}
    >
      {clockUnconfirmed && <ActionButton name={t("Confirm")} run={confirmClock} />}
    </Item>
  );
}

function formatDateTime(date: Date): string {
  return `${day(date)} ${time(date)}`;
}

function confirmClock(): Promise<unknown> {
  const { askedAt, clockFinding } = cluster.value;
  const theirs = new Date(askedAt!);
  return confirmAction({
    title: t("Is the cluster time correct?"),
    lines: [
      t("Cluster time: {time}", { time: formatDateTime(theirs) }),
      t("Time on this device: {time}", { time: formatDateTime(new Date()) }),
      clockFinding,
      t("Trash items, closed accounts and unused chunks will be permanently deleted if they've expired according to the cluster time."),
    ],
    typed: Math.abs(+theirs - Date.now()) > CLOCK_TOLERANCE_MS ? formatDateTime(theirs) : "",
    button: t("Confirm"),
    isLoss: true,
    submit: () => call("ConfirmClock", { time: askedAt }),
  });
}

export async function reclaimSpace(): Promise<unknown> {
  const { diskBytes, backups = [], untilUs = "0" } = await call("ReclaimSpace", { dryRun: true });
  if (!diskBytes) return toast(t("There's no space to free up."));
  return confirmAction({
    title: t("Free up {size} now?", { size: size(diskBytes) }),
    lines: [
      t("You'll no longer be able to recover permanently deleted files from earlier backups. Other files won't be affected."),
      ...backups.map((each) =>
        t("{size} of data in the backup from {time} will no longer be recoverable.", {
          time: formatDateTime(new Date(each.madeAt!)),
          size: size(each.lostBytes),
        })
      ),
    ],
    button: t("Free up space"),
    isLoss: true,
    submit: async () => {
      const done = await call("ReclaimSpace", { untilUs });
      return t("Freed up {size}. Still to be deleted by the nodes: {rest}.", {
        size: size(Math.max(0, num(done.diskBytes) - num(done.waitingBytes))),
        rest: size(done.waitingBytes),
      });
    },
  });
}

function restoreBackup(): Promise<unknown> {
  return confirmAction({
    title: t("Restore a backup?"),
    lines: [
      t("To restore a backup, the gateway needs the original secrets and nodes. Afterwards, the server will be read-only and everyone will be signed out. All named admin keys in the backup will be revoked."),
    ],
    fields: <Field label={t("Metadata backup")} name="file" type="file" required />,
    button: t("Restore"),
    submit: async ({ file }) => {
      await post("RestoreMetadata", new Blob([file]));
      navigate("/admin");
    },
  });
}

/** The timeline that the admin can restore instead of this database. */
async function findAlternative(): Promise<TimelineInfo | undefined> {
  const { timelines } = await call("ListNodeBackups", { compareFiles: true });
  return timelines?.find((each) => each.isAlternative);
}

function describeChoice(other: TimelineInfo | undefined): string[] {
  const counts = other
    ? [
      t("Files only in this database: {count}", { count: formatCount(other.filesOnlyHere) }),
      t("Files only in the state on the nodes: {count}", { count: formatCount(other.filesOnlyThere) }),
    ]
    : [];
  if (other?.isPartial || other?.nodesMissing?.length) {
    counts.push(t("There may be more, because a node is offline or part of the change log can't be read."));
  }
  return [
    ...counts,
    t(
      "Payments and revocations from both sides will be kept. Once you allow writes, the other side's files will be copied to a Recovered folder in each owner's drive.",
    ),
  ];
}

export async function restoreNewerState(): Promise<unknown> {
  const found = await call("ReconcileCluster", {});
  const other = await findAlternative();
  const missing = other?.nodesMissing ?? [];
  const keysWarning = t(
    "Access keys, passkeys and sign-in provider links will be revoked, because part of the change log can't be read. Users will need to connect their apps again.",
  );
  return confirmAction({
    title: t("Restore the state saved on the nodes?"),
    lines: [
      t("The database will be replaced with the state on the nodes, and everyone will be signed out."),
      ...(other?.revokesKeys ? [keysWarning] : []),
      ...describeChoice(other),
    ],
    fields: (
      <>
        <KeyValueList
          of={[
            [t("This database"), formatTimestamp(found.backupMadeAt)],
            [t("State on the nodes"), formatTimestamp(found.newerStateAt)],
          ]}
        />
        {missing.map((node) => (
          <Check key={node} name={`lost ${node}`} label={t("{node} is permanently lost", { node })} />
        ))}
      </>
    ),
    button: t("Restore from nodes"),
    isLoss: true,
    submit: (fields) => call("RestoreNewerState", { lostNodeIds: missing.filter((node) => fields[`lost ${node}`]) }),
  });
}

export async function reconcile(): Promise<unknown> {
  const found = await call("ReconcileCluster", {});
  return confirmAction({
    title: t("Allow writes again?"),
    lines: found.newerStateAt ? describeChoice(await findAlternative()) : [
      t(
        "Newer files will be copied to a Recovered folder in each owner's drive. If you chose an earlier restore point, they'll be deleted after {period} instead, unless you run: {command}",
        { period: duration(num(found.graceS)), command: formatCommand("admin recover-files") },
      ),
      t(
        "Links, shares and accounts that were disabled or removed after the backup will work again. To suspend them, run: {command}",
        {
          command: formatCommand("admin restored-access --suspend"),
        },
      ),
    ],
    fields: (
      <>
        <KeyValueList
          of={[
            [t("Metadata backup"), formatTimestamp(found.backupMadeAt)],
            [t("State on the nodes"), found.newerStateAt ? formatTimestamp(found.newerStateAt) : undefined],
            [t("Nodes to check"), found.nodesWaiting?.join(", ") ?? "0"],
            [t("Payments to check"), cluster.value.hasNoSales ? undefined : formatCount(found.paymentsWaiting)],
            [t("Campay payments missing from the database"), found.paymentsUnknown?.join(", ")],
            [
              found.nodesWaiting ? t("Files not yet located") : t("Lost files"),
              found.newerStateAt && !num(found.filesLost) ? undefined : formatCount(found.filesLost),
            ],
          ]}
        />
        <TruncatedList names={found.files} all={num(found.filesLost)} />
        {num(found.filesLost) > 0 && <p>{readmitHint()}</p>}
        <Check name="force" label={t("Continue even if some checks are incomplete")} />
      </>
    ),
    button: t("Allow writes"),
    isLoss: true,
    submit: ({ force }) => call("ReconcileCluster", { open: true, force: !!force }),
  });
}
