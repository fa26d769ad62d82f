"""Test that every handler named by a string exists. They're imported lazily, so mypy can't check them."""

from __future__ import annotations

import pkgutil

import pytest

from cloudgrpc import cli
from cloudgrpc.cli.about.subcommands import iter_subcommands
from cloudgrpc.client.admin import flags
from cloudgrpc.client.admin.certs import role as certs_role
from cloudgrpc.client.admin.secrets import role as secrets_role
from cloudgrpc.client.admin.views import selection
from cloudgrpc.host.doctor import role as doctor_role

pytestmark = [pytest.mark.quick, pytest.mark.lengthy]


def list_parser_handlers(package, parser):
    if parser.get_default("handler"):
        yield f"{package}.{parser.get_default('module')}:{parser.get_default('handler')}"
    for subcommand in iter_subcommands(parser):
        yield from list_parser_handlers(package, subcommand.parser)


HANDLERS = {
    "roles": lambda: [f"{module}:run" for module in cli.MODULES.values()],
    "admin": lambda: [f"{module}:build_parser" for module in flags.SUBCOMMANDS.values()],
    "database": lambda: [f"{module}:run" for module in flags.DATABASE_SUBCOMMANDS.values()],
    "views": lambda: [f"cloudgrpc.client.admin.views.{view.module}:parse_options" for view in selection.VIEWS.values()],
    "certs": lambda: list(list_parser_handlers("cloudgrpc.client.admin.certs", certs_role.build_parser())),
    "secrets": lambda: list(list_parser_handlers("cloudgrpc.client.admin.secrets", secrets_role.build_parser())),
    "doctor": lambda: [":".join(check) for check in (doctor_role.CHECKS | doctor_role.PRODUCTION_CHECKS).values()],
}


@pytest.mark.parametrize("kind", HANDLERS)
def test_handler_named_by_a_string_exists(kind):
    names = HANDLERS[kind]()
    assert names
    assert [name for name in names if not callable(pkgutil.resolve_name(name))] == []
