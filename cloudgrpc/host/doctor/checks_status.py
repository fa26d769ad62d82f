"""Turn the running gateway's warnings into findings. Each warning's class says how serious it is."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from cloudgrpc.core.monitoring import admin_warnings
from cloudgrpc.core.monitoring.admin_warnings import AdminWarning, Harm
from cloudgrpc.core.nodes.problems import UNWRITABLE
from cloudgrpc.host.doctor.findings import DoctorFinding, describe_warning, make_note, make_problem

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from cloudgrpc.pb import cloud_storage_pb2 as pb


def assess_warnings(
    warnings: Sequence[pb.Concern], nodes: Sequence[pb.NodeInfo], *, accepts_fewer: bool
) -> Iterator[DoctorFinding]:
    """Yield one finding for each warning: a problem if harm is being done, or a note if it's only a risk.

    `accepts_fewer`: the admin has chosen to run without a spare node. Repair then can't make up for a failed node, so a
    failure is a problem unless the node is being drained.
    """
    nodes_by_id = {node.node_id: node for node in nodes}
    for warning in warnings:
        kind = _find_class(warning)
        # A warning that this release doesn't know comes from a newer gateway.
        is_harmful = kind.harm is not None if kind else warning.gravity == "critical"
        check = kind.doctor_check if kind else AdminWarning.doctor_check
        if is_harmful or (accepts_fewer and _is_node_failure(warning, nodes_by_id.get(warning.node_id))):
            cause = admin_warnings.decode(warning.diagnosis.code, warning.diagnosis.facts)
            disk_path = Path(cause.folder) if isinstance(cause, admin_warnings.NodeDiskFailed) else None
            yield make_problem(check, *describe_warning(warning), disk_path=disk_path)
        else:
            yield make_note(check, *describe_warning(warning), warning_code=kind.code if kind else "")


def are_uploads_rejected(warnings: Sequence[pb.Concern]) -> bool:
    return any(kind and kind.harm is Harm.UPLOADS for kind in map(_find_class, warnings))


def _find_class(warning: pb.Concern) -> type[AdminWarning] | None:
    return AdminWarning.entries().get(warning.diagnosis.code or warning.coded.code or warning.kind)


def _is_node_failure(warning: pb.Concern, node: pb.NodeInfo | None) -> bool:
    if node and node.draining_since:
        return False
    kind = _find_class(warning)
    if kind is admin_warnings.NodeRejectingChunks:
        return node is not None and any(node.problem.code == problem.code for problem in UNWRITABLE)
    return kind is not None and kind.is_node_failure
