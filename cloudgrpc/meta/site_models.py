"""Define the tables of the site's settings and of invitations. `models` explains the conventions."""

from __future__ import annotations

from peewee import BigIntegerField, TextField

from cloudgrpc.meta.models import Table


class SiteSetting(Table):
    """A value that an operator has set. It overrides the configuration of every gateway."""

    name = TextField(primary_key=True)  # a field of core.accounts.site.SiteSettings, or "picture" for the logo's bytes
    value = TextField()  # JSON

    class Meta:
        table_name = "site_setting"


class Invitation(Table):
    """The permission to create an account with one address. It needs no secret, because a code proves the address."""

    email = TextField(primary_key=True)  # no account has it
    created_at = BigIntegerField()
    created_by = TextField()  # name of the operator's key

    class Meta:
        table_name = "invitation"
