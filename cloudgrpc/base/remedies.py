"""The advice that differs between kinds of installation. A message includes it with `{remedy:NAME}`.

Each text is a translatable template, which can use the facts of the message that includes it. Advice that differs only
in how the program is started doesn't belong here: `{cloudgrpc:…}` handles that.
"""

from typing import NamedTuple

from cloudgrpc.base.deployment import InstallationKind


class Remedy(NamedTuple):
    """One piece of advice for each kind of installation."""

    systemd: str
    serve: str
    # Defaults to the advice for `serve`, which the container runs.
    container: str | None = None
    # Defaults to the advice for systemd, because the manual installs the same services by hand.
    by_hand: str | None = None
    # Defaults to the advice for `serve`. Set it if that names the `serve` command, which a cluster doesn't use.
    cluster: str | None = None

    def get_text(self, kind: InstallationKind) -> str:
        return {
            InstallationKind.SYSTEMD: self.systemd,
            InstallationKind.SERVE: self.serve,
            InstallationKind.CONTAINER: self.serve if self.container is None else self.container,
            InstallationKind.BY_HAND: self.systemd if self.by_hand is None else self.by_hand,
            InstallationKind.CLUSTER: self.serve if self.cluster is None else self.cluster,
        }[kind]


def _make_recovery_remedy(advice: str, *, manual: str) -> Remedy:
    """Give the installations that have `--recover` the same advice. It's written with the command for `serve`."""
    for_setup = advice.replace("{cloudgrpc:serve --recover}", "{cloudgrpc:setup --recover}")
    return Remedy(systemd=for_setup, serve=advice, by_hand=manual, cluster=manual)


_REPLACE_DISK = Remedy(
    systemd="Mount that disk or a replacement at the same path, then run: {cloudgrpc:setup}",
    serve="Mount that disk again, or mount a replacement there and run: {cloudgrpc:serve --replace-disk $folder}",
    container=(
        "Mount that disk or a replacement on the host, then run `docker compose restart cloudgrpc`. "
        "If it's a replacement, "
        "also run: {cloudgrpc:serve --replace-disk $folder}"
    ),
    cluster="Mount that disk again, then restart the node's container.",
)
_ADD_NODES = "Add nodes, or give the existing ones more space."
_CHECK_LOG = "To find out why, check the server's log."
_CHECK_CONTAINER_LOG = "To find out why, run: docker compose logs"
_RESTORE_BACKUP = (
    "Stop the gateway, move the damaged database somewhere else and start the gateway again. Then restore "
    "the backup from the nodes by running: {cloudgrpc:admin backups --restore newest}"
)
_RECOVER = "To recover the server from its disks, run: {cloudgrpc:serve --recover}"
_UPDATE_IMAGE = "CloudGrpc's own image includes it, so rebuild or pull that image, then recreate the container."

REMEDIES = {
    # A running container doesn't see a disk that the host mounts later.
    "mount_disk": Remedy(
        systemd="Mount it again, then run: {cloudgrpc:setup}",
        serve="Mount it again.",
        container="Mount it again on the host, then run:  docker compose restart cloudgrpc",
    ),
    "replace_disk": _REPLACE_DISK,
    "add_disks": Remedy(
        systemd="To add disks, connect them and run `{cloudgrpc:setup}`.",
        serve="To add disks, restart the server with another --disk for each one.",
        container="To add disks, mount them under /disks in your Compose file and run `docker compose up -d`.",
        by_hand=_ADD_NODES,
        cluster=_ADD_NODES,
    ),
    "read_log": Remedy(
        systemd="To find out why, run: sudo journalctl -u cloudgrpc-gateway",
        serve=_CHECK_LOG,
        container=_CHECK_CONTAINER_LOG,
    ),
    "restart_node": Remedy(
        systemd="To start it, run: sudo systemctl restart cloudgrpc-node@{node_id}",
        serve=_CHECK_LOG,
        container=_CHECK_CONTAINER_LOG,
    ),
    "free_system_disk": Remedy(
        systemd="To remove old logs and packages, run: sudo journalctl --vacuum-size=100M; sudo apt-get clean",
        serve="",
    ),
    "fix_address": Remedy(
        systemd=(
            "Reserve {former} for this machine in your router settings, or keep the new address by running: "
            "{cloudgrpc:setup}"
        ),
        serve=(
            "Reserve {former} for this machine in your router settings, or keep the new address by changing the "
            "server's URL. If you use a tunnel, replace the old address in config.toml instead."
        ),
    ),
    "close_home_url": Remedy(
        systemd="To close that address, run:  {cloudgrpc:setup --set 'web.other_urls=[]'}",
        serve="To close that address, restart with:  --set 'web.other_urls=[]'",
        container="To close that address, remove it from config.toml, and only publish the port on 127.0.0.1.",
    ),
    "fix_hostname": Remedy(
        systemd="To restore the old hostname, run: {cloudgrpc:setup}",
        serve="Restore the old hostname, or change the server's URL.",
    ),
    "start_proxy": Remedy(
        systemd="Start the proxy, for example: sudo systemctl restart caddy",
        serve="Start the proxy.",
    ),
    "fix_export": Remedy(
        systemd="Connect the export disk, or find the cause by running: sudo journalctl -u cloudgrpc-export",
        serve="Connect the export disk, or find the cause in the server's log.",
        container=(
            "Connect the export disk and run `docker compose restart cloudgrpc`, or find the cause by running: "
            "docker compose logs"
        ),
    ),
    "end_shared_space": Remedy(
        systemd="To fix this, run: {cloudgrpc:setup --sells yes}",
        serve="To fix this, turn off shared_space and set new_account_mb in the settings.",
    ),
    "restore_database": _make_recovery_remedy(_RECOVER, manual=_RESTORE_BACKUP),
    "restore_lost_database": _make_recovery_remedy(
        _RECOVER, manual="If the database was lost, run: {cloudgrpc:admin backups --restore newest}"
    ),
    "allow_changes": _make_recovery_remedy(
        "To allow changes again, run: {cloudgrpc:serve --recover}",
        manual="To allow changes again, run: {cloudgrpc:admin reconcile}",
    ),
    "choose_state": _make_recovery_remedy(
        _RECOVER, manual="To compare the two and choose which to continue with, run: {cloudgrpc:admin reconcile}"
    ),
    "take_disks_back": _make_recovery_remedy(
        "If it was only a test and is now off, or if you put back an older data folder, run: "
        "{cloudgrpc:serve --recover}",
        manual=(
            "If that recovery was only a test, shut the other server down and run: "
            "{cloudgrpc:admin move --cancel --force}"
        ),
    ),
    "mount_node_disk": Remedy(
        systemd=(
            "Mount the node's disk. If it's a new disk, also run: {cloudgrpc:setup} (on a remote node: "
            "{cloudgrpc:setup node})"
        ),
        serve=_REPLACE_DISK.serve,
        container=_REPLACE_DISK.container,
        cluster=_REPLACE_DISK.cluster,
    ),
    "add_mail_server": Remedy(
        systemd="Customers can't sign up without email. To add a mail server, run: {cloudgrpc:setup}",
        serve="Customers can't sign up without email. Add a mail server in the [mail] settings.",
    ),
    "install_packages": Remedy(
        systemd="To install it, run: sudo apt update; sudo apt install {packages}",
        serve="Use your system's package manager. On Debian or Ubuntu, install: {packages}",
        container=_UPDATE_IMAGE,
        by_hand="Install it on each gateway. On Debian or Ubuntu, run: sudo apt install {packages}",
        cluster=_UPDATE_IMAGE,
    ),
    "sync_clock": Remedy(
        systemd="To synchronise the clock, run: sudo timedatectl set-ntp true",
        serve="Synchronise the host's clock with a time server.",
    ),
    "start_server": Remedy(
        systemd="Start it with: sudo systemctl start cloudgrpc-gateway",
        serve="Start it with: {cloudgrpc:serve}",
        container="Start it with: docker compose restart cloudgrpc",
        by_hand="Start it with: {cloudgrpc:gateway}",
        cluster=_CHECK_LOG,
    ),
    "start_web_app": Remedy(
        systemd="Run {cloudgrpc:setup} to start the services and detect any change to this machine's address.",
        serve=_CHECK_LOG,
        container=_CHECK_CONTAINER_LOG,
    ),
    "connect_gateway": Remedy(
        systemd="Open TCP port {port} for nodes, and check the logs: sudo journalctl -u 'cloudgrpc-gateway*'",
        serve=_CHECK_LOG,
        container=_CHECK_CONTAINER_LOG,
    ),
    "change_node_address": Remedy(
        systemd=(
            "If it needs a different hostname or VPN address, first run: {cloudgrpc:setup --address-for-boxes HOST}"
        ),
        serve=(
            "If it needs a different hostname or VPN address, first change the [cluster] gateway_host setting and "
            "restart the server."
        ),
    ),
}
