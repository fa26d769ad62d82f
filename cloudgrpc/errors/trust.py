"""Errors for secrets, master keys, certificates and join codes."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import BadInput, Cause, Missing, NotNow, NotSignedIn, Place, TooMany, Unavailable


class JoinCodeUnreadable(BadInput):
    code = "join_code_unreadable"
    words = "Can't read the join code: {reason}."
    hint = "Copy the whole line printed by: {cloudgrpc:certs invite NODE_ID}"
    shown_in = Shown.TERMINAL
    reason: Cause


class SecretUnknown(Missing):
    code = "secret_unknown"
    words = "Secret {fingerprint} doesn't exist. Available secrets: {known}."
    hint = "List all secrets with: {cloudgrpc:secrets list}"
    shown_in = Shown.IN_ENGLISH
    fingerprint: str
    known: str


class AuthorityUnknown(Missing):
    code = "authority_unknown"
    words = "Certificate authority {authority_id} wasn't found here."
    hint = "List certificate authorities with: {cloudgrpc:certs ca list}"
    shown_in = Shown.IN_ENGLISH
    authority_id: str


class CertificateUnknown(Missing):
    code = "certificate_unknown"
    words = "Node {node_id} doesn't have a valid certificate or a pending join code."
    hint = "List certificates with: {cloudgrpc:certs list}"
    shown_in = Shown.CONSOLE
    node_id: str


class TooManyCertificates(TooMany):
    code = "too_many_certificates"
    words = "{node_id} has requested too many certificates. It can request another in {seconds} s."
    hint = "If these requests aren't coming from your machine, run: {cloudgrpc:certs revoke NODE_ID}"
    shown_in = Shown.IN_ENGLISH
    node_id: str


class SecretInUse(NotNow):
    code = "secret_in_use"
    words = "Can't remove secret {fingerprint}: {reason}."
    hint = "List all secrets with: {cloudgrpc:secrets list}"
    shown_in = Shown.IN_ENGLISH
    fingerprint: str
    reason: Cause


class RemovalUnchecked(NotNow):
    code = "removal_unchecked"
    words = "Couldn't check with the gateway whether {key_id} is still needed, so it wasn't removed: {reason}."
    hint = "Make sure `{cloudgrpc:admin --status}` works and the server is accepting changes, then try again."
    shown_in = Shown.IN_ENGLISH
    key_id: str
    reason: Cause


class SecretsConfigured(NotNow):
    code = "secrets_configured"
    words = "The {name} secret is set in {section} {key}, so there's no file to update."
    hint = "Update {section} {key}, list any secrets that should still be accepted in old_{key}s, then restart."
    shown_in = Shown.IN_ENGLISH
    name: str
    section: str
    key: str


class SecretsThere(NotNow):
    code = "secrets_there"
    words = "{folder} already contains secrets: {names}. Nothing was restored."
    hint = "If you no longer need them, move the folder elsewhere first."
    shown_in = Shown.IN_ENGLISH
    folder: Place
    names: str


class SecretsBackupWrong(NotNow):
    code = "secrets_backup_wrong"
    words = "{path} isn't a complete secrets backup: {reason}."
    hint = "Use a file created with: {cloudgrpc:secrets backup FILE}"
    shown_in = Shown.IN_ENGLISH
    path: Place
    reason: Cause


class SealedKitMissing(NotNow):
    code = "sealed_kit_missing"
    words = "No intact encrypted recovery kit was found in {places}."
    hint = (
        "Mount the server's disks, or specify either a recovery kit file or a copy of recovery.sealed from a node's "
        "folder."
    )
    shown_in = Shown.TERMINAL
    places: str


class RecoveryCodeIncomplete(BadInput):
    code = "recovery_code_incomplete"
    words = "A recovery code has {expected} characters (letters and digits), but you entered {typed}."
    hint = "Enter all the groups on one line. In a script, pass that line on standard input."
    shown_in = Shown.CONSOLE | Shown.TERMINAL
    typed: int
    expected: int


class RecoveryCodeMistyped(BadInput):
    code = "recovery_code_mistyped"
    words = "There's a typo in group {group} of the recovery code."
    hint = "Check that group against your recovery sheet."
    shown_in = Shown.CONSOLE | Shown.TERMINAL
    group: int


class RecoveryCodeWrong(BadInput):
    code = "recovery_code_wrong"
    words = "This recovery code isn't valid. It was replaced, belongs to another server, or contains a typo."
    hint = "Use the latest recovery sheet for this server."
    shown_in = Shown.CONSOLE | Shown.TERMINAL


class RecoveryCodeOutdated(NotNow):
    code = "recovery_code_outdated"
    words = (
        "{node_id} has a newer recovery code or kit than the data folder, so a sheet or key that you replaced could "
        "work again."
    )
    hint = (
        "To enter your current recovery sheet, run `{cloudgrpc:secrets confirm}`. Or create a new code: "
        "{cloudgrpc:secrets code}"
    )
    shown_in = Shown.TERMINAL
    node_id: str


class RecoveryKitHeldBack(NotNow):
    code = "recovery_kit_held_back"
    words = "The recovery kits on the nodes aren't being updated, because new ones would lack master key {key_id}."
    hint = (
        "Keep your recovery sheet. Use it to add the key from a node's folder: "
        "{cloudgrpc:secrets add master --from PATH}"
    )
    shown_in = Shown.TERMINAL
    key_id: str


class RecoveryCodeNeeded(Unavailable):
    code = "recovery_code_needed"
    words = "This server won't accept files until its admin has confirmed a recovery code. Nothing was saved."
    hint = "Ask the admin to get a code in the admin console, or to run this on the server: {cloudgrpc:secrets code}"
    customer_words = (
        "This server isn't ready for files yet. Ask the admin to confirm its recovery code, then try again."
    )


class RecoveryCodeExists(NotNow):
    code = "recovery_code_exists"
    words = "This server already has a recovery code. To replace it, run this on the server: {cloudgrpc:secrets code}"
    hint = "The admin console can only create the first code."
    shown_in = Shown.CONSOLE


class AuthorityInUse(NotNow):
    code = "authority_in_use"
    words = "Certificate authority {authority_id} is being used to sign certificates, so it must remain trusted."
    hint = (
        "Switch to another certificate authority first. Run: {cloudgrpc:certs ca add}, then: "
        "{cloudgrpc:certs ca use ID}"
    )
    shown_in = Shown.IN_ENGLISH
    authority_id: str


class AuthorityMissing(NotNow):
    code = "authority_missing"
    words = "This gateway doesn't have a certificate authority that can sign certificates."
    hint = "Run {cloudgrpc:certs init} on the gateway's machine, then restart the gateway."
    shown_in = Shown.CONSOLE


class PapersRefused(NotNow):
    code = "papers_refused"
    words = "Can't use the certificate received for {name}: {reason}."
    hint = "Try again. If it still fails, check the gateway's log."
    shown_in = Shown.IN_ENGLISH
    name: str
    reason: Cause


class JoinCodeElsewhere(NotNow):
    code = "join_code_elsewhere"
    words = "{address} isn't the gateway that issued this join code: {reason}. The code wasn't sent."
    hint = "Ask the gateway's admin for a new code: {cloudgrpc:certs invite NODE_ID --address HOST:PORT}"
    shown_in = Shown.IN_ENGLISH
    address: str
    reason: Cause


class PapersExpired(NotNow):
    code = "papers_expired"
    words = "The certificate for {node_id} expired on {when}, so the gateway won't accept it."
    hint = "Ask an admin for a join code ({cloudgrpc:certs invite NODE_ID}), then start the node with --join -"
    shown_in = Shown.IN_ENGLISH
    node_id: str
    when: str


class MasterKeyMissing(NotNow):
    code = "master_key_missing"
    words = "Master key {key_id} is missing. Stored files can't be read without it."
    hint = (
        "Add it from a recovery kit file or a node's folder with `{cloudgrpc:secrets add master --from PATH}`. If all "
        "the secrets are lost, run this instead: {cloudgrpc:secrets restore FILE}"
    )
    customer_words = "Files can't be opened because the server is missing an encryption key. Contact the admin."
    key_id: str


class MasterKeyElsewhere(NotNow):
    code = "master_key_elsewhere"
    words = (
        "The gateways that use this database encrypt files with master key {key_id}, but this gateway doesn't have "
        "that key."
    )
    hint = (
        "Copy the secrets from a running gateway: run {cloudgrpc:secrets backup FILE} there, and "
        "{cloudgrpc:secrets restore FILE} here."
    )
    shown_in = Shown.IN_ENGLISH
    key_id: str


class ClusterSecretWrong(NotSignedIn):
    code = "cluster_secret_wrong"
    words = "The caller doesn't have this cluster's secret."
    hint = "Give the gateway and all nodes the same secret by setting [cluster] secret_file or sharing one data folder."
    shown_in = Shown.IN_ENGLISH


class IdentityWrong(NotSignedIn):
    code = "identity_wrong"
    words = "{method} requires the certificate for {needed}, but {shown} was presented."
    hint = "Start each node with its own ID and its own data folder."
    shown_in = Shown.IN_ENGLISH
    method: str
    needed: str
    shown: str


class CertificateRevoked(NotSignedIn):
    code = "certificate_revoked"
    words = "The certificate for {name} (serial {serial}) has been revoked."
    hint = "To let it rejoin, run {cloudgrpc:certs invite ID} on the gateway, then start the node with --join."
    shown_in = Shown.IN_ENGLISH
    name: str
    serial: str


class CertificateOver(NotSignedIn):
    code = "certificate_over"
    words = "The certificate for {name} (serial {serial}) has expired."
    hint = "Check the clocks on both machines, then restart the affected process to renew its certificate."
    shown_in = Shown.IN_ENGLISH
    name: str
    serial: str


class JoinCodeUnknown(NotSignedIn):
    code = "join_code_unknown"
    words = "This join code isn't recognised. It was revoked or belongs to another cluster."
    hint = "Ask an admin for a new code: {cloudgrpc:certs invite NODE_ID}"
    shown_in = Shown.IN_ENGLISH


class JoinCodeExpired(NotSignedIn):
    code = "join_code_expired"
    words = "The join code for {node_id} has expired. Join codes are valid for 15 minutes."
    hint = "Ask an admin for a new code: {cloudgrpc:certs invite NODE_ID}"
    shown_in = Shown.IN_ENGLISH
    node_id: str


class JoinCodeUsed(NotSignedIn):
    code = "join_code_used"
    words = "The join code for {node_id} has already been used by another machine or with a different key."
    hint = (
        "If that wasn't you, revoke that machine's access with {cloudgrpc:certs revoke NODE_ID}, then get a new "
        "code: {cloudgrpc:certs invite NODE_ID}"
    )
    shown_in = Shown.IN_ENGLISH
    node_id: str


class JoinCodeForOther(NotSignedIn):
    code = "join_code_for_other"
    words = "This join code is for a different node, not {node_id}."
    hint = "Start the node with the ID the code was issued for, or ask for a new code: {cloudgrpc:certs invite NODE_ID}"
    shown_in = Shown.IN_ENGLISH
    node_id: str
