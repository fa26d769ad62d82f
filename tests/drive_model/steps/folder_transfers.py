"""Steps that offer a folder to one of its editors and answer the offer.

Transfers that happen by chance are rarely followed by a restore, an erasure or a crash. So a history on this topic also
prepares a busy folder, and takes each of the `SCENARIOS` with it.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from grpc import StatusCode

from drive_model import ownership, routes, trees
from drive_model.drive import NODE_IDS
from drive_model.history import StepNotApplicable, step
from drive_model.invariants import require
from drive_model.model import DAY_S, OFFER_S, TEXT_EXTENSION, TOP_FOLDER, Entry, GrantKind, ModelOffer, ModelTransfer
from drive_model.steps import accounts, backups, files, links, rewind, sharing

if TYPE_CHECKING:
    from drive_model.history import ModelHistory

SCENARIOS = ("transfer_and_restore", "transfer_and_rewind", "transfer_and_erase", "transfer_with_crashes")
SCENARIO_WEIGHT = 80

# Leaves time for other steps to change the drives before each scenario.
STEPS_PER_SCENARIO = 22

# The free space that a scenario needs in both drives, besides the folder's size.
SPARE_BYTES = 2000

# The crash points, from `crash_launcher.py`, between the first and the last transaction of a transfer.
EARLY_CRASH_POINTS = ("after begin", "after begin_draft", "after take_step", "before finish")

# Long enough for the chunks that no file uses to be deleted.
GARBAGE_S = 4 * DAY_S


@step(2, focused=8)
def offer_folder(history: ModelHistory) -> None:
    model = history.model
    folders = [entry for entry in model.entries.values() if entry.is_folder]
    pairs = [(folder, name) for folder in folders for name in ownership.list_recipients(model, folder)]
    folder, recipient = history.pick(pairs)
    owner = model.accounts[folder.owner]
    history.skip_unless(owner.is_active or owner.is_disabled)
    _offer(history, folder, recipient)


@step(3, focused=10)
def accept_offer(history: ModelHistory) -> None:
    _accept(history, history.pick(_list_pending(history)))


@step(0.5, focused=4)
def withdraw_offer(history: ModelHistory) -> None:
    offer = history.pick(_list_pending(history))
    history.skip_unless(offer.owner in history.model.active_users())
    history.say(f"{offer.owner} withdraws {offer}")
    history.users[offer.owner].answer_offer(offer.offer_id, "withdraw")
    offer.is_ended = True
    _require_not_acceptable(history, offer)
    history.check(is_giving=False)


@step(0.5, focused=4)
def decline_offer(history: ModelHistory) -> None:
    offer = history.pick(_list_pending(history))
    history.say(f"{offer.recipient} declines {offer}")
    history.users[offer.recipient].answer_offer(offer.offer_id, "decline")
    offer.is_ended = True
    _require_not_acceptable(history, offer)
    history.check(is_giving=False)


@step(0.5, focused=2)
def accept_ended_offer(history: ModelHistory) -> None:
    model = history.model
    ended = [offer for offer in model.offers if not offer.is_accepted and not ownership.is_valid(model, offer)]
    offer = history.pick([offer for offer in ended if offer.recipient in model.active_users()])
    history.say(f"{offer.recipient} tries to accept {offer}, which has ended")
    _require_not_acceptable(history, offer)
    history.check(is_giving=False)


@step(0, focused=SCENARIO_WEIGHT)
def transfer_and_restore(history: ModelHistory) -> None:
    """Restore a backup from before a transfer, after the new owner has deleted a file and removed a member."""
    folder, recipient = _prepare_scenario(history, "restore")
    offer = _offer(history, folder, recipient)
    history.memory.pop("backup", None)
    backup = backups.make_backup(history)
    new_folder = _accept_fitting(history, offer)

    file = history.pick([entry for entry in history.model.subtree(new_folder) if not entry.is_folder])
    history.say(f"{recipient} permanently deletes {history.model.path(file)}")
    history.users[recipient].delete(file.entry_id, permanent=True)
    history.model.purge(file)
    history.check()
    for member in history.model.active_users():
        if member not in {recipient, offer.owner}:
            with suppress(StepNotApplicable):
                sharing.remove_member(history, recipient, member, new_folder)

    backups.roll_back(history, backup)
    _require_access(history, history.model.entries[folder.entry_id])


@step(0, focused=SCENARIO_WEIGHT)
def transfer_and_rewind(history: ModelHistory) -> None:
    """Save a file in a transferred folder, then rewind both drives to before the transfer."""
    folder, recipient = _prepare_scenario(history, "rewind")
    restore_point = history.pick(history.moments[-4:])
    new_folder = _accept_fitting(history, _offer(history, folder, recipient))
    files.write(history, history.pick([entry for entry in history.model.subtree(new_folder) if not entry.is_folder]))
    for owner in (folder.owner, recipient):
        rewind.rewind_to(history, owner, TOP_FOLDER, restore_point)
    _require_access(history, new_folder)


@step(0, focused=SCENARIO_WEIGHT)
def transfer_and_erase(history: ModelHistory) -> None:
    """Let the admin offer the folder of someone who has left, then erase their account and its chunks."""
    folder, recipient = _prepare_scenario(history, "erasure")
    former_owner = history.model.accounts[folder.owner]
    accounts.disable_account(history, former_owner)
    new_folder = _accept_fitting(history, _offer(history, folder, recipient))
    accounts.erase_account(history, former_owner)
    history.say(f"{GARBAGE_S // DAY_S} days pass, and unused chunks are deleted")
    history.drive.cluster.run_round("large operations", "purged trash", "garbage collection")
    history.pass_time(GARBAGE_S)
    history.drive.cluster.run_round("garbage collection")
    history.check_after_time()
    _require_access(history, new_folder)


@step(0, focused=SCENARIO_WEIGHT)
def transfer_with_crashes(history: ModelHistory) -> None:
    """Kill the gateway during a transfer, and again before it can confirm the second attempt."""
    drive = history.drive
    folder, recipient = _prepare_scenario(history, "crashes")
    offer = _offer(history, folder, recipient)
    for crash_point in (history.pick(EARLY_CRASH_POINTS), "after finish"):
        history.say(f"{recipient} accepts {offer}, and the gateway is killed {crash_point}")
        with drive.crash_at(crash_point):
            history.attempt(lambda: history.users[recipient].answer_offer(offer.offer_id), StatusCode.UNAVAILABLE)
        drive.advance(120)
        drive.cluster.run_round("large operations", "purged trash")
        if not _is_listed(history, offer):
            break
        history.check(is_giving=False, is_full=True)
        _require_access(history, folder)
        files.write(history, history.pick([entry for entry in history.model.subtree(folder) if not entry.is_folder]))
    history.say(f"{recipient} accepts {offer} again")
    _record_transfer(history, offer, history.users[recipient].answer_offer(offer.offer_id))


def _prepare_scenario(history: ModelHistory, name: str) -> tuple[Entry, str]:
    """Give a folder a file with a previous version, an editor, another member and a link. Return it and the editor."""
    model = history.model
    finished = history.memory.setdefault("transfer scenarios", set())
    history.skip_unless(name not in finished and len(history.drive.running_nodes) == len(NODE_IDS))
    history.skip_unless(len(history.said) > STEPS_PER_SCENARIO * (len(finished) + 1))
    owner = history.owner()
    recipient = history.pick_other_user(owner)
    history.skip_unless(model.surely_fits(owner, SPARE_BYTES) and model.surely_fits(recipient, SPARE_BYTES))
    if model.folder_ids(owner) == [TOP_FOLDER]:
        files.add_folder(history, owner, TOP_FOLDER)
    folder = history.pick([entry for entry in model.live_entries(owner) if entry.is_folder])
    history.skip_unless(model.surely_fits(recipient, ownership.measure_bytes(model, folder) + SPARE_BYTES))
    is_editor = recipient in ownership.list_editors(model, folder)
    history.skip_unless(is_editor or not sharing.was_ever_shared(history, folder, recipient))
    file = Entry("", owner, folder.entry_id, f"report {history.serial()}{TEXT_EXTENSION}")
    finished.add(name)

    if not is_editor:
        sharing.share_entry(history, folder, recipient, "write", days=0)
    for _ in range(2):
        files.write(history, file)
    for member in model.active_users():
        if member not in {owner, recipient}:
            sharing.share_entry(history, file, member, "read", days=0)
    links.link_entry(history, folder, days=0)
    return folder, recipient


def _offer(history: ModelHistory, folder: Entry, recipient: str) -> ModelOffer:
    model = history.model
    owner = model.accounts[folder.owner]
    email = model.accounts[recipient].email
    sender = "the operator" if owner.is_disabled else owner.name
    history.say(f"{sender} offers {owner.name}'s {model.path(folder)} to {recipient}")
    if owner.is_disabled:
        request = {"user": owner.email, "folder": folder.entry_id, "recipient_email": email}
        made = history.drive.call_as_admin("OfferUserFolder", **request).offer
    else:
        preview = history.users[owner.name].preview_folder_transfer(folder.entry_id, email)
        made = history.users[owner.name].offer_folder(folder.entry_id, email, preview.change_token)

    # A new offer replaces any other for the same folder, but repeating one changes nothing.
    offer = next((earlier for earlier in model.offers if earlier.offer_id == made.offer_id), None)
    if offer is None:
        for earlier in model.offers:
            earlier.is_ended |= earlier.folder_id == folder.entry_id
        ends_at_s = history.drive.now_s + OFFER_S
        number = len(model.offers) + 1
        offer = ModelOffer(number, made.offer_id, folder.entry_id, owner.name, recipient, owner.is_disabled, ends_at_s)
        model.offers.append(offer)
    require(not offer.is_ended, 2, f"{offer} is back after it had ended")
    offer.may_be_ended = False
    offer.recovery_count = history.drive.recovery_count
    history.append_to_log(f": {offer}")
    history.check(is_giving=False)
    return offer


def _list_pending(history: ModelHistory) -> list[ModelOffer]:
    """Return the offers that must still be pending. A recovery is allowed to end all offers."""
    model = history.model
    return [
        offer
        for offer in model.offers
        if ownership.is_valid(model, offer)
        and not offer.may_be_ended
        and offer.recovery_count == history.drive.recovery_count
    ]


def _is_listed(history: ModelHistory, offer: ModelOffer) -> bool:
    return any(listed.offer_id == offer.offer_id for listed in history.users[offer.recipient].folder_offers().offers)


def _require_not_acceptable(history: ModelHistory, offer: ModelOffer) -> None:
    require(not _is_listed(history, offer), 2, f"{offer} is still listed")
    answer = history.attempt(lambda: history.users[offer.recipient].answer_offer(offer.offer_id), StatusCode.NOT_FOUND)
    require(answer is None, 2, f"{offer} was accepted after it had ended")


def _accept_fitting(history: ModelHistory, offer: ModelOffer) -> Entry:
    folder = _accept(history, offer)
    assert folder, "the scenario has checked that the folder fits"
    return folder


def _accept(history: ModelHistory, offer: ModelOffer) -> Entry | None:
    """Accept an offer after its preview. Return the new folder, or None if it didn't fit."""
    model = history.model
    user = history.users[offer.recipient]
    original = model.entries[offer.folder_id]
    history.say(f"{offer.recipient} accepts {offer}, for {offer.owner}'s {model.path(original)}")
    preview = user.preview_folder_transfer(offer.folder_id)
    _check_preview(history, offer, preview)

    size_bytes = ownership.measure_bytes(model, original)
    allowed = [] if model.surely_fits(offer.recipient, size_bytes) else [StatusCode.RESOURCE_EXHAUSTED]
    answer = history.attempt(lambda: user.answer_offer(offer.offer_id, if_match=preview.change_token), *allowed)
    require(preview.fits == (answer is not None), 4, f"the preview said that fits is {preview.fits}")
    if answer is None:
        history.check(is_giving=False, is_full=True)
        return None
    min_bytes, _ = model.used_bytes(offer.recipient)
    is_over = size_bytes and min_bytes + size_bytes > model.quota_bytes(offer.recipient)
    require(not is_over, 3, f"{offer.recipient}'s drive took more than its quota")
    require(answer.path == f"/{preview.new_name}", 4, f"the folder is at {answer.path}, not {preview.new_name}")
    return _record_transfer(history, offer, answer)


def _check_preview(history: ModelHistory, offer: ModelOffer, preview: Any) -> None:
    """Check that the recipient sees the folder's size, and everyone who will have access to it."""
    model = history.model
    folder = model.entries[offer.folder_id]
    shown = (preview.offer.size_bytes, preview.item_count)
    expected = (ownership.measure_bytes(model, folder), len(model.subtree(folder)) - 1)
    require(shown == expected, 4, f"the preview's size and item count are {shown}, not {expected}")
    listed = {grant.email or grant.link_id for grant in preview.kept}
    for grant in ownership.list_inner_grants(model, folder):
        if grant.reader in model.accounts and grant.reader != offer.recipient and not grant.is_lost:
            require(model.accounts[grant.reader].email in listed, 4, f"the preview leaves out {grant}")
        elif grant.way is GrantKind.LINK and not grant.is_lost:
            require(grant.handle in listed, 4, f"the preview leaves out {grant}")


def _record_transfer(history: ModelHistory, offer: ModelOffer, answer: Any) -> Entry:
    """Finish a step that transferred a folder, and return the new folder. Only its name and IDs are the server's."""
    model = history.model
    model.now_s = history.drive.now_s
    original = model.entries[offer.folder_id]
    tree = trees.from_gateway(history.drive, history.users[offer.recipient])
    ids_by_path = {item.path: entry_id for entry_id, item in tree.items()}
    new_ids = {}
    for entry in model.subtree(original):
        path = answer.path + model.path(entry).removeprefix(model.path(original))
        require(path in ids_by_path, 1, f"{offer.recipient} didn't get {path}")
        new_ids[entry.entry_id] = ids_by_path[path]
    require(model.entries.keys().isdisjoint(new_ids.values()), 1, "an entry has changed owner or been replaced")
    invitations = [grant for grant in model.grants if grant.invitation_url and grant.entry_id in new_ids]

    folder = ownership.transfer(model, original, offer.recipient, answer.path.removeprefix("/"), new_ids)
    history.append_to_log(f", and gets {answer.path}")
    history.add_grant(GrantKind.SHARE, folder, offer.owner, may_write=True)
    arrived = {
        entry.entry_id: (entry.parent_id, entry.name, entry.content)
        for entry in model.subtree(folder)
        if entry is not folder
    }
    model.transfers.append(ModelTransfer(len(history.said), original.entry_id, folder.entry_id, arrived))
    offer.is_ended = offer.is_accepted = True
    history.check(is_full=True)

    _require_access(history, folder)
    for file in model.subtree(folder):
        if not file.is_folder:
            versions = history.call(folder.owner, "ListVersions", file_id=file.entry_id).versions
            require(len(versions) == 1, 2, f"{folder.owner} got previous versions of {model.path(file)}")
    for grant in invitations:
        joined = history.attempt(
            lambda url=grant.invitation_url: history.invariants.prober.join(url), *routes.REJECTION_CODES
        )
        require(joined is None, 2, f"the link of {grant} still lets people join")
    # The model doesn't follow links that no one has joined through, so the new owner disables their replacements.
    new_owner = history.users[folder.owner]
    for link in new_owner.links():
        if link.access.startswith("join_") and link.file_id in new_ids.values():
            require(link.url not in {grant.invitation_url for grant in invitations}, 2, "an invitation kept its URL")
            new_owner.end_link(link.link_id)
    return folder


def _require_access(history: ModelHistory, folder: Entry) -> None:
    """Check that the members and links of a folder, and of its contents, get every file that they should."""
    model = history.model
    for grant in ownership.list_inner_grants(model, folder):
        if not model.is_open(grant) or grant.is_lost or grant.may_be_suspended:
            continue
        for file in model.covered_files(grant):
            if file.content in model.suspect or not model.may_read(grant, file, file.content):
                continue
            if grant.is_for_member:
                content = routes.download(history.drive, history.users[grant.reader], file, file.versions[-1].number)
            else:
                content = routes.visit_file(history.drive, model, grant, file)
            require(content == file.content, 1, f"{grant} no longer gives {folder.owner}'s {model.path(file)}")
