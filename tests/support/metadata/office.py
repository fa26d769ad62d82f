"""An office for the metadata tests of folder transfers: a shared folder, its owner, an editor and a viewer."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.files.link_policy import LinkPolicy
from cloudgrpc.core.files.link_secrets import LinkKey
from cloudgrpc.core.sharing.consent import ACCEPTED
from cloudgrpc.gateway.actions.jobs import Jobs
from cloudgrpc.gateway.actions.large_operations import LargeOperations
from cloudgrpc.gateway.actions.links.links import generate_token
from cloudgrpc.gateway.actions.sharing.folder_transfers import FolderTransfers
from cloudgrpc.gateway.actions.sharing.sharing import ShareManager
from cloudgrpc.gateway.meta.files import copying, files, folder_copies
from cloudgrpc.gateway.meta.links import links, reports
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import contacts, folder_offers, folder_transfer_previews, folder_transfers, sharing
from cloudgrpc.gateway.meta.sharing.transferred_access import HandoverOptions
from support.metadata.meta_database import LIMITS

if TYPE_CHECKING:
    from collections.abc import Iterator

    from cloudgrpc.gateway.meta.accounts.accounts import Caller
    from cloudgrpc.gateway.meta.files.folder_copies import Draft
    from cloudgrpc.gateway.meta.files.tree import AccessibleEntry
    from cloudgrpc.gateway.meta.sharing.folder_transfer_previews import FolderTransferPreview
    from cloudgrpc.gateway.meta.sharing.folder_transfers import FolderTransferRun
    from support.metadata.meta_database import Meta

LINK_POLICY = LinkPolicy(default_days=0, max_days=0, upload_bytes=1000)
LINK_KEY = LinkKey("digest key")
HANDOVER = HandoverOptions(lambda: generate_token(LINK_KEY))


class Office:
    """`owner` has /Office/Clients/Mbarga/quote.txt, and shares Clients with `editor` and `viewer`."""

    def __init__(self, database: Meta) -> None:
        self.db = database
        self.owner, self.editor, self.viewer = (database.enroll() for _ in range(3))
        self.parent = database.mkdir(self.owner, "Office")
        self.clients = database.mkdir(self.owner, "Clients", self.parent)
        self.mbarga = database.mkdir(self.owner, "Mbarga", self.clients)
        self.quote = database.put(self.owner, "quote.txt", 100, parent_id=self.mbarga)
        self.editor_share = self.share(self.clients, self.editor, "write")
        self.viewer_share = self.share(self.clients, self.viewer)

    def share(self, entry_id: str, member: Caller, permission: str = "read", until_at: int | None = None) -> str:
        """Share one of the owner's entries with someone who accepts it, and return the share's ID."""
        share_id = self.db.run(sharing.share, self.owner, entry_id, member.email, sharing.Terms(permission, until_at))
        self.db.run(contacts.set_consent, member.email, self.owner.email, ACCEPTED)
        return share_id

    def add_member(self, entry_id: str, permission: str = "read") -> Caller:
        member = self.db.enroll()
        self.share(entry_id, member, permission)
        return member

    def link(self, entry_id: str = "", album_id: str = "", for_folder_id: str = "", **terms: Any) -> str:
        """Create a link whose digest is its ID, and return that."""
        target = links.LinkTarget(entry_id, album_id)
        created = self.db.run(
            links.create,
            self.owner,
            target,
            terms,
            LINK_POLICY,
            digest=new_id(),
            sealed_token="",
            for_folder_id=for_folder_id,
        )
        self.db.sql(f"UPDATE link SET digest = link_id WHERE link_id = '{created.link_id}'")
        return created.link_id

    def moderate(self, link_id: str, action: str) -> None:
        self.db.run(reports.handle, links.LinkFilter(link_id=link_id), reports.ModerationDecision(action), "boss")

    def link_states(self, person: Caller, database: Meta | None = None) -> dict[str, str]:
        listed, _ = (database or self.db).read(links.list_own, person, "", None, 100)
        return {link.link_id: link.state for link in listed}

    def preview(self, person: Caller) -> FolderTransferPreview:
        return self.db.read(folder_transfer_previews.preview, person, self.clients, self.editor.email)

    def offer(self, folder_id: str = "", recipient: Caller | None = None, if_match: str = "") -> str:
        """Offer Clients to the editor by default, and return the offer's ID."""
        email = (recipient or self.editor).email
        proposal = self.db.run(folder_transfers.offer, self.owner, folder_id or self.clients, email, if_match)
        assert proposal.offer
        return str(proposal.offer.offer_id)

    def offer_ids(self, person: Caller) -> list[str]:
        return [pending.offer.offer_id for pending in self.db.read(folder_offers.list_pending, person) if pending.offer]

    @property
    def actions(self) -> FolderTransfers:
        database = self.db.database
        large_operations = LargeOperations(database, LIMITS, Jobs(database))
        return FolderTransfers(database, LIMITS, large_operations, ShareManager(database, SiteSettings()), LINK_KEY)

    def accept(self, offer_id: str, if_match: str = "", person: Caller | None = None) -> AccessibleEntry:
        folder = asyncio.run(self.actions.answer(person or self.editor, offer_id, "accept", if_match))
        assert folder
        return folder

    def transfer(self) -> AccessibleEntry:
        return self.accept(self.offer())

    def copy_without_finishing(self, offer_id: str) -> tuple[FolderTransferRun, Draft]:
        """Run all of a transfer's transactions except the last."""
        run = self.db.run(folder_transfers.begin, self.editor, offer_id, "")
        assert isinstance(run, folder_transfers.FolderTransferRun)
        listing = self.db.read(folder_copies.list_originals, run.copy.source)
        draft = self.db.run(copying.begin_draft, run.copy, listing)
        for batch in listing.batches():
            draft.add(self.db.run(folder_transfers.take_step, run, draft, batch))
        return run, draft

    @contextmanager
    def transferring(self) -> Iterator[str]:
        """Run the block just before a transfer's last transaction. Yield the offer's ID."""
        offer_id = self.offer()
        run, draft = self.copy_without_finishing(offer_id)
        yield offer_id
        self.db.run(folder_transfers.finish, run, LIMITS, HANDOVER, draft)

    def find(self, person: Caller, path: str, folder_id: str = "") -> AccessibleEntry:
        return self.db.read(files.resolve, person, folder_id, path.strip("/").split("/")).reached

    def received(self, person: Caller) -> list[tuple[str, str, str]]:
        """Return the owner, name and permission of each share that reaches the person's devices."""
        shares, _ = self.db.read(sharing.list_received, person, None, 100, ACCEPTED)
        return sorted((share.owner_email, share.share_name, share.terms.permission) for share in shares)

    def notifications(self, person: Caller) -> list[str]:
        query = f"SELECT kind FROM listed_notice WHERE account_id = '{person.account_id}'"
        return sorted(kind for (kind,) in self.db.rows(query))
