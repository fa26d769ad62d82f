"""List every warning that operators can get.

This is a message catalogue, as `catalogue.py` describes it. `cluster_health.warnings` decides which warnings apply. The
status, the console, the alerts and the metrics all show these same entries.
"""

import json
from typing import ClassVar

from cloudgrpc.catalogue import Entry, Gravity, Shown
from cloudgrpc.core import units
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.clock import CONFIRM
from cloudgrpc.core.nodes.certificate_expiry import Ending, Whose
from cloudgrpc.core.nodes.problems import NodeProblem
from cloudgrpc.errors import BackupAwaited, DriveReplaced

SAVE_SECRETS = "cloudgrpc secrets code"


class Concern(Entry):
    """A warning for operators. `extra_hint` is further advice, which the short line of `admin --status` leaves out."""

    shown_in = Shown.CONSOLE | Shown.TERMINAL

    gravity: ClassVar[Gravity] = "warning"
    extra_hint: ClassVar[str] = ""
    formats = units.FORMATS
    node_id: str = ""

    @property
    def kind(self) -> str:
        """The code up to its dot. Warnings of one kind about one node are one alert."""
        return self.code.partition(".")[0]

    @property
    def message(self) -> str:
        return f"{self} {self.advice}".rstrip()

    @property
    def symptom(self) -> "Concern":
        """The warning whose code programs get for this one."""
        return self

    def full_advice(self, locale: Locale) -> str:
        return f"{locale.advice(self)} {locale.fill(self, self.extra_hint)}".strip()

    @classmethod
    def hints_in(cls, places: Shown) -> list[str]:
        return [hint for hint in (cls.hint, cls.extra_hint) if hint and places & cls.shown_in]


class Diagnosis(Concern):
    """A warning that tells people the cause of another. Scripts and metrics still get the code of that other one."""

    def explain(self, symptom: Concern) -> None:
        self._symptom = symptom

    @property
    def symptom(self) -> Concern:
        return getattr(self, "_symptom", self)


class DataLost(Concern):
    code = "lost"
    words = "Data is lost: {count} chunks without any good copy."
    words_for_one = "Data is lost: {count} chunk without any good copy."
    counted_by = "count"
    gravity = "critical"
    hint = "List the files with: cloudgrpc admin check"
    count: int


class Unreadable(Concern):
    code = "unreadable"
    words = "Some files cannot be read: {count} chunks with all copies on offline nodes."
    words_for_one = "Some files cannot be read: {count} chunk with all copies on offline nodes."
    counted_by = "count"
    gravity = "critical"
    count: int


class NoWrites(Concern):
    code = "no_writes"
    words = "Nothing can be stored: only {takers} of the {quorum} required nodes accept new chunks."
    gravity = "critical"
    extra_hint = "Bring the nodes back, or add one."
    takers: int
    quorum: int


class DatabaseEmpty(Concern):
    code = "database_empty"
    words = BackupAwaited.words
    gravity = "critical"
    hint = BackupAwaited.hint


class Restored(Concern):
    code = "restored"
    words = "Restored from a backup on {restored_at:minute}, read-only."
    hint = "Open it with: cloudgrpc admin reconcile"
    restored_at: int


class DatabaseBehind(Concern):
    code = "database_behind"
    words = "The server is read-only, because the nodes have changes up to {newer_at:minute} that its database lacks."
    hint = "Return to the state on the nodes, or continue without those changes: cloudgrpc admin reconcile"
    gravity = "critical"
    newer_at: int


class TimelineAbandoned(Concern):
    code = "timeline_abandoned"
    words = (
        "Changes up to {made_at:minute} are missing from the database, except for payments and revocations."
        " They will be deleted from the nodes on {expires_at:minute}."
    )
    hint = "[Until then, you can restore them from the restore point {name}. ]See: cloudgrpc admin backups"
    made_at: int
    expires_at: int
    name: str


class TimelineUnreadable(Concern):
    code = "timeline_abandoned.unreadable"
    words = (
        "Changes up to {made_at:minute} are missing from the database. Their payments and revocations can't be read."
        " They will be deleted from the nodes on {expires_at:minute}."
    )
    hint = "{error} Bring all nodes online, and check that the server has the newest recovery kit."
    gravity = "critical"
    made_at: int
    expires_at: int
    error: str


class Moving(Concern):
    code = "moving"
    words = "The drive is read-only here, because it moves to another server."
    hint = "When it is open there, shut this one down. To call it off: cloudgrpc move --cancel"


class Replaced(Concern):
    code = "replaced"
    words = DriveReplaced.words
    hint = DriveReplaced.hint
    gravity = "critical"


class NodeOnFormerName(Concern):
    code = "former_name"
    words = "{node_id} may still call the drive by a former name."
    hint = "Before that name lapses, upgrade the node, or correct its [node] gateways."


class NodeOffline(Concern):
    code = "offline"
    words = "{node_id} is offline."
    gravity = "critical"
    extra_hint = "Check its power and its line.[ If it is lost for good: cloudgrpc admin node remove --lost {lost_id}]"
    # This is set only after a day, and while other nodes are online. Otherwise the node may serve a server that has
    # replaced this one.
    lost_id: str = ""


class NodeDiskFailed(Diagnosis):
    code = "offline.disk"
    words = "The disk at {folder} ({node_id}) is missing or has failed."
    gravity = "critical"
    hint = "Mount it or a new disk there, then run: sudo cloudgrpc setup"
    folder: str


class NodeStopped(Diagnosis):
    code = "offline.stopped"
    words = "{node_id} is offline, although its disk at {folder} is there."
    gravity = "critical"
    hint = "Start it with: sudo systemctl restart cloudgrpc-node@{node_id}"
    folder: str


class NodeUnreachable(Concern):
    code = "unreachable"
    words = "{node_id} sends heartbeats, but no gateway can read from it."
    gravity = "critical"
    hint = "Check its port, line and disk."


class NodeCutOff(Concern):
    code = "cut_off"
    words = "This gateway cannot read from {node_id}."
    hint = "Its copies count while another gateway can."


class NodeDistrusted(Concern):
    code = "distrusted"
    words = "{node_id} could not return chunks that it should have, so its copies do not count."
    gravity = "critical"
    extra_hint = "Check its disk and its keeper. Then drain it, or: cloudgrpc admin node trust {node_id}"


class NodeUnproven(Concern):
    code = "unproven"
    words = "No chunk could be read back from {node_id} for days."
    extra_hint = "Check its [node] upkeep_hours, repair_mib_s and scrub_mib_s."


class NodeRefusing(Concern):
    code = "refusing"
    words = "{node_id} takes no new chunks[: {problem}]."
    extra_hint = "Check its disk, then look at: cloudgrpc admin --nodes"
    problem: NodeProblem | None


class NodeUnwell(Concern):
    code = "unwell"
    words = "{node_id} is unhealthy: {problem}."
    extra_hint = "Check its disk and its line, then look at: cloudgrpc admin --nodes"
    problem: NodeProblem


class NodeFull(Concern):
    code = "node_full"
    words = "{node_id} is {percent}% full."
    extra_hint = "Add a node, or give this one more capacity."
    percent: int


class Strays(Concern):
    code = "strays"
    words = "{node_id} has too many files that are not in the database, so nothing is deleted there."
    extra_hint = "Check that the gateway uses the right database: cloudgrpc admin check"


class FewNodes(Concern):
    code = "few_nodes"
    words = "Too few nodes: each chunk keeps only {copies} of the {promised} promised copies."
    hint = "Add a node, or accept this with [cluster] accepted_copies = {copies}."
    copies: int
    promised: int


class FewZones(Concern):
    code = "few_zones"
    words = "Too few machines or zones: {zones} for {copies} copies of each chunk."
    hint = "Add a node on another machine."
    zones: int
    copies: int


class CopiesTogether(Concern):
    code = "together"
    words = "{count} chunks with several copies on one machine or in one zone."
    words_for_one = "{count} chunk with several copies on one machine or in one zone."
    counted_by = "count"
    extra_hint = "Repair moves them apart when a node elsewhere is online and has space."
    count: int


class CopiesMissing(Concern):
    code = "missing"
    words = "{count} chunks with too few copies: {copies} copies ({size_bytes:size}) must be created."
    words_for_one = "{count} chunk with too few copies: {copies} copies ({size_bytes:size}) must be created."
    counted_by = "count"
    extra_hint = "Repair makes them when enough nodes are online. Watch it with: cloudgrpc admin --status"
    count: int
    copies: int
    size_bytes: int


class ClockUnconfirmed(Concern):
    code = "clock"
    words = "The time is unconfirmed, so nothing expired is deleted: {finding}."
    hint = f"Correct it, or run: {CONFIRM}"
    finding: str


class GatewayClockOff(Concern):
    code = "gateway_clock"
    words = "This gateway's clock is {offset} the database's."
    offset: str


class DiskLow(Concern):
    code = "disk_low"
    words = "The server's own disk has only {free_bytes:size} free. When it is full, nothing can be stored."
    gravity = "critical"
    hint = "Free space on the disk of {folder}, or enlarge it."
    extra_hint = "Old logs and packages go with: journalctl --vacuum-size=100M; apt-get clean"
    free_bytes: int
    folder: str


class DiskFull(DiskLow):
    code = "disk_low.full"
    words = "The server's own disk is full. Downloads go on, but uploads and new sign-ins fail."


class DatabaseFails(Concern):
    code = "database_fails"
    words = "The database fails, so nobody can sign in or store a file."
    gravity = "critical"
    hint = "{error} Check it with: cloudgrpc doctor"
    error: str


class DatabaseCorrupt(Concern):
    code = "database_damaged"
    words = "The database is damaged: {reason}."
    gravity = "critical"
    hint = (
        "Stop the gateway, move the database aside, start the gateway again, and restore the backup from the nodes"
        " with: cloudgrpc admin backups --restore newest"
    )
    reason: str


class KeysDamaged(Concern):
    code = "keys_damaged"
    words = "{count} encryption keys are damaged, and the nodes that are online have no good copy."
    words_for_one = "{count} encryption key is damaged, and the nodes that are online have no good copy."
    counted_by = "count"
    gravity = "critical"
    hint = "Bring back any offline nodes. List the files that can't be read with: cloudgrpc admin check"
    count: int


class DatabaseExposed(Concern):
    code = "database_exposed"
    words = "The connection to PostgreSQL uses {protection}."
    hint = 'Set [database] sslmode = "verify-full".'
    protection: str


class MailBudgetNear(Concern):
    code = "mail_near"
    words = "The mail budget runs short: {sent} of {per_day} mails left the drive in 24 hours."
    hint = "Raise [limits] codes_per_day if your mail service allows more."
    sent: int
    per_day: int


class MailBudgetLow(MailBudgetNear):
    code = "mail_budget.low"
    hint = "See [limits] codes_per_day."
    words = "{sent} of {per_day} mails were sent in 24 hours, so only existing accounts get more."


class MailBudgetEstablished(MailBudgetLow):
    code = "mail_budget.established"
    words = "{sent} of {per_day} mails were sent in 24 hours, so only established accounts get more."


class MailBudgetReserve(MailBudgetLow):
    code = "mail_budget.reserve"
    words = "{sent} of {per_day} mails were sent in 24 hours, so only paying customers' own devices get more."


class MailBudgetEmpty(MailBudgetLow):
    code = "mail_budget.empty"
    words = "{sent} of {per_day} mails were sent in 24 hours, so nobody gets a code."


class MailWaiting(Concern):
    code = "mail_waiting"
    words = "The oldest unsent mail has waited for {hours} h. Notices that wait: {count}."
    hint = MailBudgetLow.hint
    count: int
    hours: int


class SmsWaiting(Concern):
    code = "sms_waiting"
    words = "The oldest unsent SMS has waited for {hours} h."
    hint = "See [sms] per_day, and the gateway's log."
    hours: int


class JobsGivenUp(Concern):
    """`details` counts the jobs by kind and reason, as in "2 preview (data_lost), 1 mail (expired)"."""

    code = "jobs_given_up"
    words = "Background jobs were given up in the last 24 hours: {details}."
    hint = "See Monitoring in the manual. Retry previews and videos with: cloudgrpc admin retry-previews"
    count: int
    details: str


class JobsFailing(Concern):
    """`details` is as in `JobsGivenUp`."""

    code = "jobs_failing"
    words = "Background jobs keep failing, and each downloads its file again every day: {details}."
    hint = "Look for a node whose line breaks with: cloudgrpc admin --nodes"
    count: int
    details: str


class MailFails(Concern):
    code = "mail"
    words = "Mail fails, so nobody can sign in."
    gravity = "critical"
    hint = "{error}. Check it with: cloudgrpc doctor"
    error: str


class CampayFails(Concern):
    code = "campay"
    words = "Campay fails, so nobody can buy."
    hint = "{error} Check it with: cloudgrpc doctor"
    error: str


class AddressChanged(Concern):
    code = "address_changed"
    words = "This machine's address has changed from {former} to {present}, so apps and links with the old one fail."
    hint = "Reserve {former} for it in your router, or keep the new address with: sudo cloudgrpc setup"
    former: str
    present: str


class LocalNameChanged(Concern):
    code = "local_name_changed"
    words = "This machine's name has changed from {former} to {present}, so apps and links with the old one fail."
    hint = "To get the old name back, run: sudo cloudgrpc setup"
    former: str
    present: str


class ProxyDown(Concern):
    code = "proxy_down"
    words = "Nobody can open the drive, because its proxy does not run."
    gravity = "critical"
    hint = "Start it, as with: systemctl restart caddy"


class ProxyUntrusted(Concern):
    code = "proxy.untrusted"
    words = "Browsers do not trust {host}: {error}."
    gravity = "critical"
    hint = "Look at the proxy's log, and check that port 80 is open."
    host: str
    error: str


class ProxyEnding(Concern):
    code = "proxy.ending"
    words = "The certificate of {host} ends on {ends_at:minute}."
    hint = ProxyUntrusted.hint
    host: str
    ends_at: int


class BackupFailed(Concern):
    code = "backup.failed"
    words = "The backup failed:"
    hint = "{error} Try again with: cloudgrpc admin backups --now"
    error: str


class ChangesUnsaved(BackupFailed):
    code = "backup.money"
    words = "The latest changes are not on the nodes:"


class BackupForged(Concern):
    code = "backup.forged"
    words = "{node_id} has files that pose as backups, but that no key opens."
    hint = "They are ignored. Check who can reach that machine, or replace the node."
    node_id: str


class BackupMissing(Concern):
    code = "backup.missing"
    words = "The backup on the nodes is missing."
    hint = "Make one with: cloudgrpc admin backups --now"


class BackupOld(BackupMissing):
    code = "backup.old"
    words = "The backup on the nodes is from {made_at:minute}."
    made_at: int


class KeyUnsaved(Concern):
    code = "key_unsaved"
    words = "If the master key is lost, so is every file:"
    hint = SAVE_SECRETS
    extra_hint = "(Run it on the server. This ends once you confirm the code and a node has its sealed kit.)"


class ExportOverdue(Concern):
    code = "export_overdue"
    words = "The nightly export to {folder} has not succeeded since {since_at:day}."
    hint = "Connect its disk, or read why with: journalctl -u cloudgrpc-export"
    folder: str
    since_at: int


class PlaceholderAdminKey(Concern):
    code = "placeholder_admin_key"
    words = "The admin key is a placeholder, so anybody can guess it and control the drive."
    gravity = "critical"
    hint = (
        "Remove ADMIN_KEY or [admin] key from the environment, .env and config.toml, delete secrets/admin.key in the"
        " data folder, and restart the gateway. It then creates a random key in that file."
    )
    extra_hint = "Then look for keys that you did not add: cloudgrpc admin key list"


class PlaceholderClusterSecret(Concern):
    code = "placeholder_cluster_secret"
    words = "The cluster secret is a placeholder, so anybody can guess it."
    hint = (
        "Set [cluster] secret to the same random text on the gateway and on every node, remove the placeholder from"
        " old_secrets, and restart them."
    )


class PlaceholderDigestKey(Concern):
    code = "placeholder_digest_key"
    words = "The digest key is a placeholder, so anybody can guess it."
    hint = (
        "Set [gateway] digest_key to a random text, and restart the gateway. Everybody must then sign in again, also"
        " in their apps."
    )


class CertificateEnding(Concern):
    # This names the node or the authority.
    name: str
    ends_at: int


class NodeCertificateEnding(CertificateEnding):
    code = "certificate.node"
    words = "The certificate of {name} expires on {ends_at:minute} and was not renewed; that machine's log says why."


class GatewayCertificateEnding(CertificateEnding):
    code = "certificate.gateway"
    words = "The gateway's own certificate expires on {ends_at:minute} and was not renewed; the gateway's log says why."


class CertificateFileEnding(CertificateEnding):
    code = "certificate.file"
    words = "The certificate in [tls] certificate_file expires on {ends_at:minute}: replace it with a newer one."


class AuthorityEnding(CertificateEnding):
    code = "certificate.authority"
    words = "The authority {name} expires on {ends_at:minute}: replace it, starting with cloudgrpc certs ca add"


class PoolFull(Concern):
    code = "pool_full"
    words = "The pool is {share} full:"
    hint = "add a node[, or free {deleted_bytes:size} of deleted files with: cloudgrpc admin reclaim]"
    share: str
    deleted_bytes: int


class SellsSharedQuotas(Concern):
    code = "shared_quotas"
    words = "The drive sells storage, but each new account gets the whole drive for free."
    hint = "End that with: sudo cloudgrpc setup --sells yes"


class PoolPromised(Concern):
    code = "promised"
    words = "The quotas of all accounts add up to {promised_bytes:size}; the limit is {limit_bytes:size}."
    hint = "Add a node, or nobody can enroll or get more storage."
    promised_bytes: int
    limit_bytes: int


class NodeTooSmall(Concern):
    code = "too_small"
    words = "{node_id} is too small to hold a copy of everything, so new files are stored with one copy less."
    hint = "Give it more capacity, or add a larger node."


class PaymentsWaiting(Concern):
    code = "payments"
    words = "{count} payments wait for an operator:"
    words_for_one = "{count} payment waits for an operator:"
    counted_by = "count"
    hint = "cloudgrpc admin --payments --attention"
    count: int


class News(Concern):
    """A warning about something that happens repeatedly. Each later `latest_at` is an alert, and its end is none."""

    latest_at: int


class ClaimsWaiting(News):
    code = "claims"
    words = "{count} payments wait for your confirmation[: {amounts}]."
    words_for_one = "{count} payment waits for your confirmation[: {amounts}]."
    counted_by = "count"
    hint = "Compare with your own statement, in the console or with: cloudgrpc admin payment claims"
    extra_hint = "[— Open {url}]"
    count: int
    # These are the sums for each currency.
    amounts: str = ""
    url: str = ""


class MoneyMissing(News):
    code = "money_missing"
    words = "Confirmed payments were reversed, or are missing from your statement: {count}."
    hint = "Refund or keep each, in the console or after: cloudgrpc admin transactions"
    count: int


class ForwarderSilent(Concern):
    code = "forwarder_silent"
    words = "Buyers report payments, but your phone forwards no SMS about them."
    extra_hint = "Check that the phone is on and online, and that its forwarding app runs."


class PlacesChanged(News):
    code = "places_changed"
    words = "The places to pay were changed with the key {operator}. They are now: {places}."
    extra_hint = "If you did not do this, replace the admin key, and set them back with: cloudgrpc admin places"
    operator: str
    places: str


class LinksReported(Concern):
    code = "reports"
    words = "Reported links wait for an operator: {count}."
    hint = "See: cloudgrpc admin reports"
    count: int


class GatewayOverloaded(Concern):
    code = "overloaded"
    words = "The gateway has more work than it can do, and asks calls to come back later."
    hint = "Give it a faster server, or run several gateways with PostgreSQL."


def decoded(code: str, facts: str) -> Concern | None:
    """Return the warning that `Entry.coded` has described, or None if only a later release knows it."""
    values = json.loads(facts or "{}")
    try:
        if problem := values.get("problem"):
            values["problem"] = NodeProblem.entries()[problem["code"]](**json.loads(problem["facts"]))
        return Concern.entries()[code](**values)
    except KeyError:
        return None


def of_ending(ending: Ending) -> Concern:
    kinds: dict[Whose, type[CertificateEnding]] = {
        Whose.NODE: NodeCertificateEnding,
        Whose.GATEWAY: GatewayCertificateEnding,
        Whose.PEOPLE: CertificateFileEnding,
        Whose.AUTHORITY: AuthorityEnding,
    }
    return kinds[ending.whose](name=ending.name, ends_at=ending.ends_at)
