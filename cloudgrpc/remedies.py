"""The advice that differs between kinds of installation. A message includes it with `{remedy:NAME}`.

Each text is a translatable template, which can use the facts of the message that includes it. Advice that differs only
in how the program is started doesn't belong here: `{cloudgrpc:…}` handles that.
"""

from typing import NamedTuple

from cloudgrpc.deployment import InstallationKind


class Remedy(NamedTuple):
    """One piece of advice for each kind of installation."""

    systemd: str
    serve: str
    # Defaults to the advice for `serve`, which the container runs.
    container: str | None = None
    # Defaults to the advice for systemd, because the manual installs the same services by hand.
    by_hand: str | None = None

    def get_text(self, kind: InstallationKind) -> str:
        return {
            InstallationKind.SYSTEMD: self.systemd,
            InstallationKind.SERVE: self.serve,
            InstallationKind.CONTAINER: self.serve if self.container is None else self.container,
            InstallationKind.BY_HAND: self.systemd if self.by_hand is None else self.by_hand,
        }[kind]


REMEDIES = {
    # A running container doesn't see a disk that the host mounts later.
    "mount_disk": Remedy(
        systemd="Mount it again, then run: {cloudgrpc:setup}",
        serve="Mount it again.",
        container="Mount it again on the host, then run:  docker compose restart cloudgrpc",
    ),
    "replace_disk": Remedy(
        systemd="Mount that disk or a replacement at the same path, then run: {cloudgrpc:setup}",
        serve="Mount that disk again, or mount a replacement there and run: {cloudgrpc:serve --replace-disk $folder}",
        container=(
            "Mount that disk or a replacement on the host, then run `docker compose restart cloudgrpc`. "
            "If it's a replacement, "
            "also run: {cloudgrpc:serve --replace-disk $folder}"
        ),
    ),
}
