"""Find the folders that a large operation is still working on.

They're outside the tree, so no client can reach them. Each has no parent and is the subject of a job. Its contents
count towards the drive's item limits and totals until the job finishes.

- An unfinished copy has a COPY job (see `folder_copies`). It's neither trashed nor purged, so it also uses quota.
- A large folder that was permanently deleted has a DELETION job (see `large_deletions`).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.gateway.meta.jobs.models import Job

if TYPE_CHECKING:
    from peewee import ModelSelect

    from cloudgrpc.core.jobs import JobKind


def select_entry_ids(*kinds: JobKind) -> ModelSelect[Job]:
    """Return a query for the IDs of the entries that have a job of these kinds, in all drives."""
    return Job.select(Job.subject).where(Job.kind.in_([kind.name for kind in kinds]))
