"""Run the gateway: open the database, serve clients and nodes, and start maintenance."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import signal
from typing import TYPE_CHECKING, Any

from cloudgrpc import __version__
from cloudgrpc.base import deployment
from cloudgrpc.base.deployment import format_command
from cloudgrpc.common.network import home_address, rpc
from cloudgrpc.common.servers.process import create_stop_event, run_async, run_until_stopped, stop_on_parent_exit
from cloudgrpc.common.servers.renewal import keep_renewed, make_gateway_renewer
from cloudgrpc.common.system.machine_clocks import can_call_adjtimex
from cloudgrpc.common.trust import private_files, secrets_backup
from cloudgrpc.common.trust.gateway_credentials import open_authority
from cloudgrpc.common.trust.sealing_keys import SealingKeys
from cloudgrpc.common.trust.secrets import (
    ADMIN,
    DIGEST,
    MASTER,
    describe_secret_source,
    ensure_cluster_secret,
    ensure_shared_secret,
    secret_path,
    secrets_folder,
    watch_master_keys,
)
from cloudgrpc.core.accounts.site import INVITATION
from cloudgrpc.core.backoff import Backoff
from cloudgrpc.core.encryption.rotation import compute_fingerprint
from cloudgrpc.core.payments.offers import is_test_mode_hidden
from cloudgrpc.core.units import format_size
from cloudgrpc.errors import DatabaseUnavailable, LocalFile, MasterKeyElsewhere
from cloudgrpc.gateway.meta import connection, db, schema
from cloudgrpc.gateway.meta.accounts import site_time_zone
from cloudgrpc.gateway.meta.backups import change_log
from cloudgrpc.gateway.meta.clock import liveness
from cloudgrpc.gateway.meta.encryption import key_agreement, sealing
from cloudgrpc.gateway.meta.nodes import nodes
from cloudgrpc.gateway.meta.payments import payment_lists
from cloudgrpc.gateway.meta.search import index_state
from cloudgrpc.gateway.process import (
    payment_sandbox,
    placeholder_secrets,
    postgres_diagnosis,
    restore_folders,
    unmoved_sqlite,
    upgrade_backups,
)
from cloudgrpc.gateway.process.components import GatewayComponents
from cloudgrpc.gateway.process.components.shared import GatewayDependencies
from cloudgrpc.gateway.process.credentials import GatewayCertificates
from cloudgrpc.gateway.process.data_folder import UPGRADE_TEST_MARKER, lock_data_folder
from cloudgrpc.gateway.process.external_services import ExternalServices
from cloudgrpc.gateway.process.full_disk import FullDiskStart
from cloudgrpc.gateway.process.grpc_servers import build_client_server, build_cluster_server, build_services
from cloudgrpc.gateway.process.http_servers import HttpServers
from cloudgrpc.gateway.process.join_endpoint import choose_listening_host
from cloudgrpc.gateway.process.proxy_readiness import ProxyReadiness
from cloudgrpc.gateway.process.schema_watch import watch_schema
from cloudgrpc.gateway.process.tasks import build_maintenance

if TYPE_CHECKING:
    import argparse
    from collections.abc import Coroutine, Iterable
    from pathlib import Path

    import grpc

    from cloudgrpc.config import Config
    from cloudgrpc.core.accounts.site import SiteSettings
    from cloudgrpc.core.monitoring.admin_warnings import AdminWarning
    from cloudgrpc.gateway.integrations.campay.client import CampayClient
    from cloudgrpc.gateway.integrations.email_sender import EmailSender

log = logging.getLogger(__name__)

# How long a gateway waits at shutdown for the nodes to receive its final changes.
FINAL_FLUSH_TIMEOUT_S = 10.0

SHUTDOWN_GRACE_S = 2.0

# The delay between attempts to connect to the database at startup.
CONNECT_BACKOFF = Backoff(first_s=0.25, max_s=5.0)
PAYMENT_MODE_LABELS = {
    "": "transfers and vouchers only (no Campay account)",
    "sandbox": "sandbox (no money is charged)",
    "demo": "Campay demo (charges up to {most} XAF)",
    "production": "Campay",
}


def run(config: Config, args: argparse.Namespace) -> None:
    served_folder = deployment.get_serve_folder()
    # `serve` restarts a gateway that has crashed, which mustn't run with the default settings instead.
    if served_folder and not secrets_backup.has_settings(secrets_backup.read_settings_files(served_folder)):
        raise LocalFile(path=served_folder / "config.toml", reason="is missing or damaged")
    rpc.tune_allocator()
    # This check for the kernel's clock status call may fork, so cache its result before any threads start.
    can_call_adjtimex()
    run_async(_serve_at_current_address(config, args))


async def _serve_at_current_address(configured: Config, args: argparse.Namespace) -> None:
    """Serve at the machine's current home network address, which may differ from the configured one."""
    home_address.remember(configured)
    running = home_address.with_current_address(configured)
    address_watcher = asyncio.create_task(_restart_on_address_change(configured, running))
    try:
        await serve(running, exit_with_parent=args.exit_with_parent, config_file=args.config)
    finally:
        address_watcher.cancel()


async def _restart_on_address_change(configured: Config, running: Config) -> None:
    """Stop when the machine's address changes, provided that systemd or `serve` will restart the gateway.

    Components that generate links get the address when they're constructed. Connections to the old address are dead
    anyway.
    """
    is_systemd_service = "INVOCATION_ID" in os.environ
    if configured.cluster.gateway_host and (is_systemd_service or deployment.get_serve_folder()):
        await home_address.wait_for_change(configured, running)
        signal.raise_signal(signal.SIGTERM)


async def serve(config: Config, *, exit_with_parent: bool = False, config_file: Path | None = None) -> None:
    """Run the gateway until a signal stops it.

    Raises: PlaintextRefused, PortInUse, FolderInUse, SchemaNewer, CopyUnfinished, SettingsWrong, DatabaseUnavailable,
    MasterKeyMissing, MasterKeyElsewhere, UpgradeBackupFailed, PostgresUnreachable, DatabaseUnfit, SqliteNotMoved,
    SqliteReplaced.
    """
    certificates = GatewayCertificates.open(config)
    _check_settings(config, certificates)
    stop = create_stop_event()
    with (
        lock_data_folder(config.data_folder, is_shared=config.gateway.processes > 1),
        contextlib.closing(db.open_database(config.database, config.data_folder)) as database,
        contextlib.ExitStack() as cleanup,
    ):
        if exit_with_parent:
            cleanup.callback(asyncio.create_task(stop_on_parent_exit(stop)).cancel)
        full_disk = FullDiskStart(config, database)
        with postgres_diagnosis.explain_failures(config.database):
            cluster_id = await _prepare_database(config, database, full_disk, stop)
        # A stop was requested before the database was ready.
        if cluster_id is None:
            return
        # Check again now that the database can show whether this server has real customers.
        payment_sandbox.check(config, has_real_payments=await database.read(payment_lists.has_real_payments))
        secret = ensure_cluster_secret(config)
        mailer = _build_mailer(config)
        campay = _build_campay(config)
        external = _build_external_services(config, mailer, campay)
        components = GatewayComponents(
            GatewayDependencies(config, database, secret, cluster_id, external, certificates, config_file)
        )
        await _prepare_components(components, full_disk)
        # From here on, use the retention settings in effect.
        config = components.settings.config
        if not config.database.host:
            # With SQLite, no other gateway needs the heartbeat times, so keep them in memory to reduce disk wear.
            liveness.begin_deferring()
        user_rpcs = build_services(components)
        server = build_client_server(components, config, secret, user_rpcs, serves_nodes=certificates is None)
        client_credentials = rpc.server_credentials(certificates.people, demand=False) if certificates else None
        port = rpc.listen(
            server, choose_listening_host(config, certificates), config.gateway.port, "--port", client_credentials
        )
        # With TLS, nodes get their own port, which demands a certificate from every caller.
        cluster_server = build_cluster_server(components, secret) if certificates else None
        grpc_ports = [port]
        if certificates and cluster_server:
            credentials = rpc.server_credentials(certificates.tls, demand=True)
            grpc_ports.append(rpc.listen(cluster_server, *config.own_cluster_endpoint, "[cluster] listen", credentials))
        proxy_readiness = ProxyReadiness(
            config,
            components.cluster.nodes,
            components.cluster.gateways,
            components.monitoring.readiness,
            stop,
            health=components.monitoring.health,
        )
        http = HttpServers(proxy_readiness)
        await http.start(config, components, database, user_rpcs, certificates)
        await components.monitoring.health.update_statuses()
        await server.start()
        if cluster_server:
            await cluster_server.start()
        capacity_bytes = await database.read(nodes.get_pool_capacity)
        await _print_startup_message(config, components, port, http, capacity_bytes, certificates=certificates)
        try:
            # This event is never set. Instead, `wait_until_drained` waits for the signal, so that background
            # work continues while in-flight requests finish.
            await run_until_stopped(
                asyncio.Event(),
                proxy_readiness.wait_until_drained(http.drain, components.monitoring.grpc_transfers.drain),
                components.monitoring.grpc_connections.run(*grpc_ports),
                full_disk.run(),
                *_build_background_coroutines(config, components, certificates),
            )
        finally:
            if mailer is not None:
                # Close the mailer first, so that a stuck email can't delay shutdown.
                mailer.close()
            await _stop_serving(components, http, server, cluster_server)
            if campay is not None:
                campay.close()


async def _prepare_components(components: GatewayComponents, full_disk: FullDiskStart) -> None:
    """Do what has to happen before the first request or maintenance run."""
    _log_warnings(await components.monitoring.placeholder_secrets.get_warnings())
    # The clock check corrects deadlines using the settings in effect.
    await components.settings.load()
    with full_disk.skip_if_disk_full():
        await components.cluster.clock.check()
        await components.retention.refresh()
        # If a decoder has changed, this requeues the previews and video copies that previously failed.
        await components.photos.scheduler.retry_if_decoders_changed()
    _log_warnings(await components.retention.get_warnings())


async def _stop_serving(
    components: GatewayComponents, http: HttpServers, server: grpc.aio.Server, cluster_server: grpc.aio.Server | None
) -> None:
    """Stop serving clients, send their final changes to the nodes, and only then close the nodes' tunnels.

    `cluster_server` is the nodes' own gRPC server, or None if they share `server` with clients.
    """
    async with components.database.log_shipper.delay_node_shutdown():
        await components.monitoring.health.stop()
        # Close the feed first, because stopping the servers would cut off the event streams.
        await components.monitoring.feed.close()
        await http.stop()
        if cluster_server:
            await server.stop(SHUTDOWN_GRACE_S)
        await components.database.log_shipper.flush(FINAL_FLUSH_TIMEOUT_S)
    components.cluster.tunnels.stop()
    await (cluster_server or server).stop(SHUTDOWN_GRACE_S)
    # Without certificates, clients and nodes share one server, which was still accepting changes until now.
    await components.database.log_shipper.flush()
    await components.registry.close()


def _check_settings(config: Config, certificates: GatewayCertificates | None) -> None:
    """Reject unsafe settings, and log a warning for those that are merely inadvisable.

    Raises: PlaintextRefused, SettingsWrong.
    """
    # Without certificates, the gateway listens in plaintext.
    if certificates is None:
        rpc.check_listen(config.gateway.host, config.cluster.allow_plaintext)
    payment_sandbox.check(config)
    _log_warnings(connection.get_warnings(config.database))


def _log_warnings(warnings: Iterable[AdminWarning]) -> None:
    for warning in warnings:
        log.warning("%s", warning.message)


def _build_background_coroutines(
    config: Config, components: GatewayComponents, certificates: GatewayCertificates | None
) -> list[Coroutine[Any, Any, None]]:
    """Return the background coroutines. Only the first process on a machine renews the certificate.

    It isn't renewed while an upgrade is being tested, because nothing may change until a rollback is ruled out.
    """
    work = [build_maintenance(components).run()]
    if config.database.host:
        work.append(watch_schema(components.dependencies.database))
    is_first_process = config.gateway.number == 1
    if certificates and is_first_process and not (config.data_folder / UPGRADE_TEST_MARKER).exists():
        work.append(
            keep_renewed(
                certificates.credentials, make_gateway_renewer(open_authority(config), certificates.credentials)
            )
        )
    return work


async def _prepare_database(
    config: Config, database: db.Database, full_disk: FullDiskStart, stop: asyncio.Event
) -> str | None:
    """Wait for PostgreSQL, run migrations and load the keys.

    Return the cluster ID, or None if `stop` was set first.
    """
    # Do this first, because it may free up space that a migration needs.
    restore_folders.remove_leftovers(config.data_folder)
    full_disk.begin()
    settings = config.database
    uses_postgres = bool(settings.host)
    if not uses_postgres:
        unmoved_sqlite.check_not_replaced(config.data_folder)
    failures = 0
    last_logged_error = ""
    while not stop.is_set():
        try:
            if uses_postgres and not await database.run(schema.has_tables):
                # Don't start on an empty PostgreSQL database while this server's data is still in SQLite.
                unmoved_sqlite.check(config.data_folder)
            await database.run(upgrade_backups.back_up_and_migrate, config)

            # Check this before creating the cluster, or a second start would treat it as an existing server.
            if await database.run(schema.is_new):
                placeholder_secrets.check_new_server(config)
            cluster_id = await database.run(schema.cluster_id)
            with full_disk.skip_if_disk_full():
                await database.run(change_log.set_change_tracking, is_on=bool(config.upkeep.backup_s))
                await database.run(site_time_zone.store_offset, config)
                await database.run(index_state.apply_setting, is_on=config.search.contents)
            await _load_keys(config, database)
        except DatabaseUnavailable as error:
            waits_for_postgres = uses_postgres and settings.wait_at_start
            if not waits_for_postgres or connection.is_misconfigured(str(error), settings):
                raise
            if str(error) != last_logged_error:
                log.warning("waiting for %s. %s", db.describe(settings, config.data_folder), error)
            last_logged_error = str(error)
        else:
            unmoved_sqlite.record_start(config)
            return cluster_id
        failures += 1
        await run_until_stopped(stop, asyncio.sleep(CONNECT_BACKOFF.delay_s(failures)))
    return None


async def _load_keys(config: Config, database: db.Database) -> None:
    """Load the master keys that encrypt stored files, and check the digest key for sign-in codes and sessions.

    Raises: MasterKeyMissing if stored data needs a different master key; MasterKeyElsewhere if another gateway using
    this database encrypts with a different master key; SettingsWrong, LocalFile.
    """
    path = secret_path(config, MASTER)
    is_new_key = path is not None and not path.exists()
    if is_new_key:
        # If stored data needs a key that has been lost, stop here. A new key file would get in the way of restoring the
        # lost key.
        await database.read(sealing.check_can_create_key)
    keys = watch_master_keys(config)
    # `sealing` is encryption at rest. It gets a function so that it always sees the current keys.
    sealing.bind(
        lambda: keys.value,
        seals_new=config.encryption.at_rest,
        digest_key=ensure_shared_secret(config, DIGEST),
        is_code_awaited=SealingKeys(secrets_folder(config)).is_code_awaited,
    )
    await database.read(sealing.check_master_keys)
    try:
        # Record which master key this gateway uses, before it encrypts anything.
        await database.run(sealing.claim)
    except MasterKeyElsewhere:
        if is_new_key and path is not None:
            # Another gateway has just created its own key. Nothing has been encrypted with ours yet.
            private_files.delete(path)
        raise
    await _record_digest_key(config, database)


async def _record_digest_key(config: Config, database: db.Database) -> None:
    """Record the fingerprint of this gateway's digest key, and warn if the database had a different one."""
    key_id = compute_fingerprint(ensure_shared_secret(config, DIGEST).encode())
    if not await database.run(key_agreement.record_digest_key, key_id):
        log.warning(
            "the digest key %s is different from the one previously used by this database's gateways, so users "
            "who signed in through another gateway will need to sign in again on this one. To run multiple "
            "gateways, copy the secrets from one to the others with %s and %s",
            key_id,
            format_command("secrets backup FILE"),
            format_command("secrets restore FILE"),
        )


def _build_external_services(
    config: Config, mailer: EmailSender | None, campay: CampayClient | None
) -> ExternalServices:
    """Connect email and the payment provider. Without a mailer, emails are printed or dropped instead."""
    if mailer is None:
        return ExternalServices(
            _print_code, campay, _print_notification if config.mail.print_codes else _drop_notification
        )
    return ExternalServices(mailer.send_code, campay, mailer.send_notification, mailer.fault)


def _build_mailer(config: Config) -> EmailSender | None:
    """Return the mailer, or None if email isn't configured.

    Raises: SettingsWrong.
    """
    if not config.mail.is_enabled:
        return None
    from cloudgrpc.gateway.integrations.email_sender import EmailSender

    return EmailSender(config.mail, country=config.site.country)


def _build_campay(config: Config) -> CampayClient | None:
    if not config.campay.mode:
        return None
    # Importing Campay's HTTP client takes 0.1 s, so only gateways that sell storage import it.
    from cloudgrpc.gateway.integrations.campay.client import CampayClient

    return CampayClient(config.campay)


async def _print_startup_message(
    config: Config,
    components: GatewayComponents,
    port: int,
    http: HttpServers,
    capacity_bytes: int,
    *,
    certificates: GatewayCertificates | None,
) -> None:
    """Print the gateway's addresses and settings at startup. `demo-cluster` parses some of these lines.

    `capacity_bytes` is the total capacity of all nodes.
    """
    site = await components.users.site.get_cached()
    payments = PAYMENT_MODE_LABELS[config.campay.mode].format(most=config.campay.demo_max_xaf)
    if is_test_mode_hidden(config, email=""):
        payments += ", only for the addresses in [alerts] emails"
    pool_hint = "" if capacity_bytes else ", will grow as nodes join"
    own_host = config.gateway.get_listen_host
    lines = [
        f"CloudGrpc {__version__} gateway",
        f"  listens on  {rpc.address(own_host(config.gateway.host), port)}{', with TLS' if certificates else ''}",
        *([f"  web         {http.web_url_or_error}"] if http.web_url_or_error else []),
        *([f"  console     {http.console_url}"] if http.console_url else []),
        *(
            [f"  nodes       {rpc.address(*config.own_cluster_endpoint)}, with cluster certificates"]
            if certificates
            else []
        ),
        *(
            [f"  http        {rpc.address(own_host(config.http.host), http.internal_port)}"]
            if http.internal_port
            else []
        ),
        f"  database    {db.describe(config.database, config.data_folder)}",
        *([f"{'':14}{connection.describe_security(config.database)}"] if config.database.host else []),
        f"  pool        {format_size(capacity_bytes) if capacity_bytes else '0 GB'}{pool_hint}",
        f"  email       {_describe_email_setup(config)}",
        *([f"  sign-up     {_describe_sign_up(site)}"] if config.is_reachable else []),
        *([f"  payments    {payments}"] if site.sells else []),
        f"  admin key   {describe_secret_source(config, ADMIN)}",
        *_format_master_key_lines(config, is_unsaved=components.monitoring.status_collector.is_key_unsaved()),
    ]
    print("\n".join(lines), flush=True)


def _format_master_key_lines(config: Config, *, is_unsaved: bool) -> list[str]:
    """Return the startup message's encryption lines, with a warning if the master key has no backup."""
    at_rest = config.encryption.at_rest
    lines = [] if at_rest else ["  at rest     new data is stored unencrypted"]
    if at_rest or is_unsaved:
        lines.append(f"  master key  {describe_secret_source(config, MASTER)}")
    if is_unsaved:
        warning = [
            "No files can be read without this key, and the only copy is on this machine.",
            f"Get a recovery code: {format_command('secrets code')}",
        ]
        lines += [f"{'':14}{line}" for line in warning]
    return lines


def _describe_sign_up(site: SiteSettings) -> str:
    if site.join == INVITATION:
        return f"by invitation; to let anyone sign up, run `{format_command('admin site set --join open')}`"
    return site.join


def _describe_email_setup(config: Config) -> str:
    mail = config.mail
    if not mail.can_send_codes:
        return f"none: users sign in with links from `{format_command('admin sign-in-link EMAIL')}`"
    if not mail.is_enabled:
        return "not configured: sign-in codes will be printed here"
    return f"{mail.host}:{mail.port} as {mail.user or mail.sender}"


async def _print_code(email: str, code: str, link: str, _language: str) -> None:
    """Print a sign-in code to standard output. Never log it, because other people can read the log."""
    await _print_email(f"OTP code for {email}: {code} (valid 5 minutes)", link)


async def _print_notification(email: str, _subject: str, text: str, _unsubscribe_url: str) -> None:
    await _print_email(f"Mail for {email} (not sent because [mail] isn't configured):", text)


async def _drop_notification(_email: str, _subject: str, _text: str, _unsubscribe_url: str) -> None:
    """Discard a queued email. The recipient will see it in the web app's notifications instead."""


async def _print_email(first_line: str, text: str) -> None:
    """Print an email with a prefix on each line of its body, so that `demo-cluster` can relay it."""
    quoted = "".join(f"  | {line}\n" for line in text.splitlines())
    await asyncio.to_thread(print, f"{first_line}\n{quoted}", end="", flush=True)
