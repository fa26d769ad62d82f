"""Errors from `cloudgrpc export`."""

from cloudgrpc.base import deployment
from cloudgrpc.base.catalogue import Shown
from cloudgrpc.base.languages import Phrase
from cloudgrpc.errors.base import Cause, NotAllowed, NotNow


class ExportFailed(NotNow):
    code = "export_failed"
    words = "The export can't continue: {reason}."
    hint = "Fix the problem, then run the command again. Anything already exported will be kept."
    shown_in = Shown.TERMINAL
    reason: Cause


class ExportNeedsSecrets(NotAllowed):
    code = "export_needs_secrets"
    words = "Exporting requires the secrets stored on the gateway's machine. An admin key isn't enough."
    hint = "Run the export on that machine with sudo or --data-dir, or use --from to read from the nodes' disks."
    shown_in = Shown.TERMINAL

    @property
    def advice(self) -> str:
        return Phrase("Run the command in the gateway's container.") if deployment.is_container() else super().advice
