"""Test that the handwritten overviews in --help match the parsers."""

from __future__ import annotations

import re

import pytest

from cloudgrpc import cli
from cloudgrpc.about.subcommands import iter_role_subcommands, iter_subcommands

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("role", ["admin", "certs", "secrets", "pay"])
def test_role_overview_lists_every_subcommand_and_action(role: str) -> None:
    (overview,) = [
        entry.parser.description or "" for entry in iter_subcommands(cli.build_parser()) if entry.name == role
    ]
    missing = []
    for command in iter_role_subcommands(role):
        usages = " ".join(re.findall(rf"(?m)^  {command.name}(?: \S+)*(?=  |$)", overview))
        actions = [] if "ACTION" in usages else [action.name for action in iter_subcommands(command.parser)]
        missing += [(command.name, word) for word in (command.name, *actions) if word not in usages]
    assert missing == []
