"""Set up the gateway behind Caddy, and tell the admin what to do next."""

from __future__ import annotations

import argparse
import re
from functools import partial
from pathlib import Path
from string import Template
from typing import TYPE_CHECKING, Any

from cloudgrpc.client.terminal import render, terminal
from cloudgrpc.common.language import tr
from cloudgrpc.common.network import home_address
from cloudgrpc.errors import SetupFailed, UsageWrong
from cloudgrpc.gateway.process import unmoved_sqlite
from cloudgrpc.gateway.process.proxy_readiness import IN_SERVICE_PATH
from cloudgrpc.host.doctor.checks_public import diagnose_web_app
from cloudgrpc.host.setup import (
    address,
    disk_program,
    final_summary,
    fstab,
    gateways,
    hotplug,
    interview,
    local_hostname,
    local_nodes,
    machine,
    nightly_export,
    node,
    optional_programs,
    recovery,
    recovery_address,
    recovery_damage,
    recovery_flow,
    recovery_sheet,
    server_defaults,
    settings_file,
    takeover,
    time_service,
)
from cloudgrpc.host.setup.address import ServerAccessMode
from cloudgrpc.host.setup.final_summary import KIT, PENDING_ACCOUNT_FILE
from cloudgrpc.host.setup.proxy import RESTART_DROP_IN, RESTART_FILE, with_options, without_welcome_page
from cloudgrpc.host.setup.recovery_settings import DataFolderUpdate
from cloudgrpc.host.setup.service_user import HOME, RECORDS, USER, as_user
from cloudgrpc.host.setup.settings_file import SettingsFile

if TYPE_CHECKING:
    from collections.abc import Iterable

    from cloudgrpc.config import Config

CADDYFILE = Path("/etc/caddy/Caddyfile")
SITE = Path("/etc/caddy/cloudgrpc.caddy")

# `uninstall` keeps the site file here, because it's the only record of which certificate authority is used.
REMOVED_SITE = RECORDS / SITE.name

DOTENV = HOME / ".env"
LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"

START_TIMEOUT_S = 120
CERTIFICATE_TIMEOUT_S = 120


def set_up(args: argparse.Namespace) -> None:
    """Run `cloudgrpc setup` for a server: collect settings, show and apply the changes, and start services.

    `--recover` takes the recovery kit of a lost server, and `--moved` takes the final backup of a server that's moving
    here. The proxy has its own plan, which is applied last so that customers can't connect until the gateway is ready.
    If the web app then fails to load and Caddy replaced nginx, nginx is started again.

    Raises: SetupFailed, UsageWrong.
    """
    kit = _open_recovery_kit(args)
    # Caddy's site file is the last file that the first run writes.
    is_first_run = not (SITE.exists() or REMOVED_SITE.exists())
    settings, wizard = _collect_settings(args, kit, is_first_run=is_first_run)
    new_nodes = wizard.new_nodes
    config = settings.load()
    outcome = final_summary.SetupOutcome(
        before=settings.copy_original().load([]),
        is_first_run=is_first_run or PENDING_ACCOUNT_FILE.exists(),
        is_recovery=bool(args.recover),
        has_new_export=wizard.export_destination not in {None, nightly_export.read_installed()},
        damaged_folders=[new_node.disk.folder for new_node in new_nodes if new_node.is_damaged],
    )
    site = _build_site(settings.load(), args.acme_url)
    plan = _build_plan(settings, wizard, is_first_run=is_first_run, is_recovery=bool(args.recover))
    proxy = machine.SetupPlan()
    had_nginx = takeover.replace_nginx(proxy)
    proxy.file(SITE, site)
    proxy.file(RESTART_FILE, RESTART_DROP_IN)
    # Render the Caddyfile again when the step runs, because installing the Caddy package may add its own Caddyfile
    # before then.
    if _render_caddyfile(config) != machine.read(CADDYFILE):
        proxy.add(
            tr("add CloudGrpc's import line and options to {caddyfile}", caddyfile=CADDYFILE),
            partial(_write_caddyfile, config),
        )
    first_run_steps = (
        [] if gateways.has_run() else [tr("create any missing secrets, and a certificate authority if needed")]
    )
    restore = [tr("restore the latest backup from the nodes")] if args.recover else []
    plan.summary += [*restore, *proxy.summary]
    if not plan.confirm(
        args, [*first_run_steps, *restore, *(description for description, _ in proxy.steps)], is_brief=True
    ):
        return
    machine.mark_started("setup")
    plan.apply()
    # Reload, because the plan may have added the machine's home network hostname.
    config = settings.load()
    if args.recover:
        _restore_secrets(kit, config)
    else:
        recovery_sheet.require_code_if_new(config, new_nodes)
    _create_certificates(config)
    gateways.restart_one_by_one(config, settings_file.PATH, DOTENV)
    if args.recover:
        local_nodes.start(config, new_nodes, only_earlier=True)
        # A restore needs an empty gateway, so run it before the web app goes live and the first customer arrives.
        if _restore(args, outcome):
            # The rest of this run was planned with the settings that have just been replaced.
            _finish_with_restored_settings(args, outcome)
            return
    local_nodes.start(config, new_nodes)
    nightly_export.start(config)
    if args.sells or any(line.startswith("[site] sells") for line in settings.changes()):
        # A value set in the admin console would override the new setting.
        machine.try_run_cli("admin", "site", "reset", "sells", "--yes")
    _renew_kit(is_recovered=bool(args.recover) and not settings.changes())
    proxy.apply()
    machine.start("caddy.service", SITE, CADDYFILE, RESTART_FILE, again="reload-or-restart")
    if local_nodes.run_smoke_test(config, is_recovery=outcome.is_recovery):
        outcome.results.append(tr("A test file was stored and read back successfully."))
    outcome.results += plan.results
    recovery_sheet.offer_code(config, is_asking=not args.yes)
    if address.get_reach(config) is ServerAccessMode.PUBLIC:
        _finish_public(config, outcome, had_nginx=had_nginx)
    else:
        _finish_plain(config, outcome)
    if args.recover:
        recovery_flow.show_sign_in_links(config, is_asking=not args.yes)


def _restore_secrets(kit: dict[str, bytes], config: Config) -> None:
    recovery.restore_secrets(kit)
    if config.database.host:
        with as_user():
            unmoved_sqlite.mark_replaced(HOME / Path(config.data.folder).expanduser())


def _create_certificates(config: Config) -> None:
    with as_user():
        recovery_damage.discard_unusable_credentials(HOME / Path(config.data.folder).expanduser())
    machine.run_cli("certs", "init", "--name", config.cluster.gateway_host or address.get_host(config), "--yes")


def _finish_with_restored_settings(args: argparse.Namespace, outcome: final_summary.SetupOutcome) -> None:
    set_up(argparse.Namespace(**vars(args) | {"recover": None, "lost": None, "yes": True}))
    recovery_flow.show_sign_in_links(settings_file.load_installed(), is_asking=not args.yes)
    print("", *outcome.results, sep="\n")


def build_folder_update(args: argparse.Namespace) -> DataFolderUpdate:
    def restart(_listed: object) -> Iterable[str]:
        """`setup` finds the mounted disks by itself. It has to run again to update the proxy."""
        if update.has_new_settings:
            machine.mark_started("setup")
            for service in [*gateways.list_services(), *machine.read_node_ports()]:
                machine.try_run("systemctl", "try-restart", service)
            gateways.wait_until_responding()
        return local_nodes.list_present_ids()

    config = recovery_sheet.with_service_data_folder(settings_file.load_installed())
    update = DataFolderUpdate(config, HOME, args.recover, restart, as_user)
    return update


def _restore(args: argparse.Namespace, outcome: final_summary.SetupOutcome) -> bool:
    """Restore the database, and return whether the settings were replaced too."""
    missing = recovery.MissingNodes.from_flags(args, local_nodes.working_ids())
    if args.moved:
        recovery.finish_move(args.moved, missing)
        return False
    update = build_folder_update(args)
    # On a new machine, the settings have just come from the kit.
    update.is_needed = not outcome.is_first_run
    outcome.results += map(render.printable, recovery_flow.run(missing, update, is_confirmed=True).describe())
    return update.has_new_settings


def _build_plan(
    settings: SettingsFile, wizard: interview.SetupWizard, *, is_first_run: bool, is_recovery: bool
) -> machine.SetupPlan:
    """Plan the packages, files and systemd units for everything except the proxy."""
    config = settings.load()
    plan = machine.SetupPlan()
    fstab.plan_repair(plan)
    plan.add_packages({"caddy": "caddy"})
    optional_programs.add_steps(plan, config)
    time_service.add_step(plan, config)
    plan.add_program()
    if config.database.host == interview.LOCAL_SOCKET and not (RECORDS / "postgresql").exists():
        plan.add_packages({"pg_ctlcluster": "postgresql"})
        plan.add(tr("create the PostgreSQL role and database {user}", user=USER), _create_database)
        plan.announce(tr("create a PostgreSQL database"))
    if is_first_run:
        plan.announce(tr("make the server available at {address}", address=config.web.public_url))
    elif changes := settings.change_summary():
        plan.summary += changes
        plan.results.append(tr("The new settings have been applied."))
    plan.file(settings_file.PATH, settings.text, is_private=True, details=settings.changes())
    plan.file(DOTENV, settings.dotenv, is_private=True)
    local_hostname.add_step(plan, settings)
    gateways.add_units(plan, config)
    local_nodes.add_steps(plan, wizard.new_nodes)
    disk_program.add_steps(plan, wizard.new_nodes)
    nightly_export.add_steps(plan, config, wizard.export_destination, is_chosen=wizard.has_chosen_export)
    new_folders = [new_node.disk.folder for new_node in wizard.new_nodes]
    hotplug.add_step(plan, [*node.list_disks(), *new_folders])
    if not (config.site.sells or is_recovery or gateways.has_run()):
        description = tr("create the account {email}", email=config.alerts.emails[0])
        plan.add(description, partial(machine.write, PENDING_ACCOUNT_FILE, b""))
        plan.announce(description)
    return plan


def _finish_public(config: Config, outcome: final_summary.SetupOutcome, *, had_nginx: bool) -> None:
    is_reachable = machine.wait_for(
        tr("Waiting for the certificate…"), lambda: not diagnose_web_app(config), CERTIFICATE_TIMEOUT_S
    )
    if is_reachable:
        machine.mark_finished("setup")
    final_summary.show(config, outcome)
    if not is_reachable:
        if had_nginx:
            takeover.restore_nginx()
        advice = tr(
            "check that the domain points to this server and that ports 80 and 443 are open; for details, run: sudo "
            "journalctl -u caddy"
        )
        raise SetupFailed(reason=f"{diagnose_web_app(config)}; {advice}")


def _finish_plain(config: Config, outcome: final_summary.SetupOutcome) -> None:
    """Check the web app over loopback, because the admin may not have set up their tunnel or hostnames yet."""
    address.remember_home_port(config)
    url = f"http://127.0.0.1:{address.plain_port(config)}"
    if not machine.wait_for(tr("Waiting for the web app…"), lambda: not diagnose_web_app(config, url), START_TIMEOUT_S):
        advice = tr("for details, run: sudo journalctl -u caddy")
        raise SetupFailed(reason=f"{diagnose_web_app(config, url)}; {advice}")
    machine.mark_finished("setup")
    final_summary.show(config, outcome)


def _open_recovery_kit(args: argparse.Namespace) -> dict[str, bytes]:
    """Return the kit's files, or {} if this isn't a recovery. Raises: UsageWrong."""
    if args.moved and not args.recover:
        raise UsageWrong(reason=tr("--moved requires --recover"))
    if args.lost and not args.recover:
        raise UsageWrong(reason=tr("--lost requires --recover"))
    if args.recover and not args.moved:
        print(recovery.describe_takeover(), flush=True)
    return recovery_sheet.open_kit(args.recover) if args.recover else {}


def _collect_settings(
    args: argparse.Namespace, kit: dict[str, bytes], *, is_first_run: bool
) -> tuple[SettingsFile, interview.SetupWizard]:
    """Build the settings from the installed files or recovery kit, the flags and the admin's answers.

    Return the settings and the interview. Nothing is written yet. `put_missing` adds defaults without overwriting the
    admin's values, and `load([])` tolerates settings that are still invalid. If the server's hostname changes, the old
    one is kept in `former_hosts` so that existing links and nodes still work.
    """
    text, dotenv = (
        machine.read(path) or machine.decode(kit.get(path.name, b""), path) for path in (settings_file.PATH, DOTENV)
    )
    settings = SettingsFile(text, dotenv)
    can_ask = terminal.can_ask() and not args.yes
    if args.recover:
        recovery_address.replace_lost_address(settings, home_address.get_current_address(), is_asking=can_ask)
    settings.put_assignments(args.set)
    address.update_machine_address(settings)
    settings.put_missing("gateway", behind_proxy=True)
    server_defaults.open_cluster_port(settings)
    settings.put_missing("http", port=9090)
    is_asking = can_ask and not (args.recover and text)
    before = settings.load([])
    wizard = interview.SetupWizard(args, settings, kit, is_asking=is_asking, is_new=not text)
    wizard.run(is_first_run=is_first_run)
    config = settings.load([])
    old_domain = address.get_host(before)
    domain = address.get_host(config)
    is_public = address.get_reach(config) is ServerAccessMode.PUBLIC
    was_public = address.get_reach(before) is ServerAccessMode.PUBLIC
    has_new_public_domain = is_public and was_public and old_domain not in {"", domain}
    if has_new_public_domain and (gateways.has_run() or args.recover):
        settings.put("web", former_hosts=sorted({old_domain, *config.web.former_hosts} - {domain}))
    # Only set the number of gateway processes on a new server. One that has run before has its firewall open for a
    # single gateway, so leave the choice to the admin.
    if config.database.host and is_public and not gateways.has_run():
        settings.put_missing("gateway", processes=gateways.compute_recommended_count())
    return settings, wizard


def format_host_names(config: Config) -> str:
    return ", ".join(dict.fromkeys([address.get_host(config), *config.web.former_hosts]))


def _build_site(config: Config, acme_url: str | None) -> str:
    existing_ca = re.search(r"(?m)^\s*ca (\S+)$", machine.read(SITE) or machine.read(REMOVED_SITE))
    acme_url = acme_url or (existing_ca[1] if existing_ca else LETS_ENCRYPT)
    if not re.fullmatch(r"(?a)https://[\w.:/-]+", acme_url):
        raise SetupFailed(reason=tr("--acme-url must be a URL that starts with https://"))
    return render_site(config, acme_url)


def render_site(config: Config, acme_url: str) -> str:
    """Render the server's Caddy configuration from the template.

    `acme_url` is the certificate authority's ACME directory. `hosts` has one local address per gateway process. Caddy
    uses health checks to decide which of them to send requests to. The checks need the HTTP port to be on a local
    address, and are omitted otherwise.
    """
    hosts = config.gateway.hosts
    checks = [f"uri {IN_SERVICE_PATH}", f"port {config.http.port}", "interval 1s", "timeout 20s"]
    can_check = config.http.port and config.http.host in {"127.0.0.1", "localhost", "0.0.0.0"}
    is_public = address.get_reach(config) is ServerAccessMode.PUBLIC
    parts = (SITE.name, "public.caddy" if is_public else "plain.caddy")
    return Template("".join(machine.read(machine.FILES / name) for name in parts)).substitute(
        port=address.plain_port(config),
        bind="bind 127.0.0.1" if address.is_home_closed(config) else "",
        program_port=config.program_port,
        # On a server that isn't public, pass X-Forwarded-For on unchanged. plain.caddy has already replaced any value
        # that didn't come from this machine.
        forwarded_for="" if is_public else "header_up X-Forwarded-For {header.X-Forwarded-For}",
        domain=format_host_names(config),
        email=config.alerts.emails[0],
        acme_url=acme_url,
        grpc_port=config.gateway.port,
        http=" ".join(f"{host}:{config.http.port}" for host in hosts),
        web=" ".join(f"{host}:{config.web.port}" for host in hosts),
        health_checks="\n\t".join(f"health_{check}" for check in checks if can_check),
    )


def _write_caddyfile(config: Config) -> None:
    machine.write(CADDYFILE, _render_caddyfile(config).encode())


def _render_caddyfile(config: Config) -> str:
    text = with_options(machine.read(CADDYFILE))
    if address.get_reach(config) is not ServerAccessMode.PUBLIC:
        text = without_welcome_page(text)
    return text if str(SITE) in text else f"{text}\nimport {SITE}\n"


def _create_database() -> None:
    """Start the local PostgreSQL, and create the services' role and database if they don't exist.

    The role doesn't need a password, because PostgreSQL identifies the user through its socket. The C locale sorts IDs
    in the same order as the nodes do. An empty marker file tells later runs of `setup` that this step is done.
    """
    machine.run("systemctl", "enable", "postgresql.service")
    machine.run("systemctl", "start", "postgresql.service")
    as_postgres: dict[str, Any] = {"user": "postgres", "group": "postgres", "cwd": "/"}
    machine.wait_for(
        tr("Waiting for {program}…", program="PostgreSQL"),
        lambda: not machine.try_run("pg_isready", **as_postgres).returncode,
        START_TIMEOUT_S,
    )
    for query, create in (
        ("SELECT rolname FROM pg_roles", ["createuser"]),
        ("SELECT datname FROM pg_database", ["createdb", "-O", USER, "-E", "UTF8", "-l", "C", "-T", "template0"]),
    ):
        if USER not in machine.run("psql", "-Atc", query, **as_postgres).split():
            machine.run(*create, USER, **as_postgres)
    machine.write(RECORDS / "postgresql", b"")


def write_kit() -> None:
    KIT.unlink(missing_ok=True)
    machine.run_cli("secrets", "backup", str(KIT))


def _renew_kit(*, is_recovered: bool) -> None:
    """Write a new recovery kit if the settings have changed since the last one."""
    digest = machine.compute_digest(settings_file.PATH, DOTENV)
    record = RECORDS / KIT.name
    if machine.read(record) != digest and not is_recovered:
        write_kit()
    machine.write(record, digest.encode())
