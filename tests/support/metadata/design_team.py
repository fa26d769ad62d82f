"""A team in the metadata database, without a gateway."""

import asyncio

from cloudgrpc.core.files.rewind_planner import RewindOptions
from cloudgrpc.gateway.actions.teams.folder_moves import TeamMoves
from cloudgrpc.gateway.meta.accounts import account_admin
from cloudgrpc.gateway.meta.files import changes, rewinding, trash, tree
from cloudgrpc.gateway.meta.links import links
from cloudgrpc.gateway.meta.models import new_id
from cloudgrpc.gateway.meta.sharing import sharing
from cloudgrpc.gateway.meta.teams import acting, folder_moves, members, teams
from support.metadata.meta_database import GB, LIMITS, visitor
from support.metadata.office import LINK_POLICY


class DesignTeam:
    """A team with storage and one manager. `owner` is that manager acting as the team."""

    def __init__(self, database, manager, name="Design"):
        self.db = database
        created = database.run(teams.create, manager, name, visitor()).folders
        self.folder_id, self.managers_folder_id = created.folder_id, created.managers_folder_id
        self.owner = database.run(acting.find_caller, manager, name.lower(), may_be_closed=False)
        database.sql(f"UPDATE account SET quota_bytes = {GB} WHERE account_id = '{self.owner.account_id}'")

    def set_role(self, email, role):
        self.db.run(members.set_role_as_admin, self.owner.account_id, email, role, "test")

    def move(self, entry_id, folder_id):
        self.db.run(changes.move, self.owner, entry_id, changes.MoveTarget(folder_id), LIMITS)

    def restore(self, entry_id):
        self.db.run(trash.restore, self.owner, entry_id, trash.RestoreTarget(None, reveals=True), LIMITS)

    def plan_rewind(self, moment, folder_id=None, *, reveals=True):
        """Plan to rewind a folder (by default, the team folder), or to undo the last rewind if `moment` is None."""
        folder_id = self.folder_id if folder_id is None else folder_id
        options = RewindOptions(reveals=reveals)
        return self.db.read(lambda: rewinding.plan(rewinding.prepare_job(self.owner, folder_id, moment, options)))

    def rewind(self, moment, folder_id=None, *, reveals=True):
        plan = self.plan_rewind(moment, folder_id, reveals=reveals)
        assert not self.db.run(rewinding.apply_steps, plan, plan.steps, LIMITS).needs_new_plan
        self.db.run(rewinding.finish, plan.job, is_complete=True)

    def link(self, person, entry_id, **terms):
        target = links.LinkTarget(entry_id)
        self.db.run(links.create, person, target, terms, LINK_POLICY, digest=new_id(), sealed_token="")

    def list_links(self):
        return self.db.read(links.list_own, self.owner, "", None, 100)[0]

    def list_shared_names(self, person):
        return sorted(
            share.name for share in self.db.read(sharing.list_owned, self.owner, "", None, 100, person.email)[0]
        )

    def list_paths(self):
        """Return the paths of the live files and folders inside the team's two folders."""
        entries = self.db.rows(f"SELECT entry_id FROM entry WHERE account_id = '{self.owner.account_id}'")
        live = [each for (each,) in entries if self.db.run(tree.is_ancestor_or_self, self.owner.root_id, each)]
        return sorted(path for each in live if (path := self.db.run(tree.get_owner_path, each)).count("/") > 1)

    def get_size(self, file_id):
        query = f"SELECT size_bytes FROM version JOIN entry USING (version_id) WHERE entry.entry_id = '{file_id}'"
        return self.db.rows(query)[0][0]

    def move_account(self, office):
        """Disable the office's owner, move their files to the team, and return the preview."""
        self.db.run(account_admin.disable, office.owner.email, "left", "test", visitor())
        preview = self.db.read(folder_moves.preview_account, office.owner.email, "design")
        asyncio.run(TeamMoves(self.db.database, LIMITS, office.actions).move_account(preview, "", "test"))
        return preview
