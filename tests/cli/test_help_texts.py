"""Test that the handwritten overviews in --help match the parsers."""

from __future__ import annotations

import re

import pytest

from cloudgrpc import cli
from cloudgrpc.about.subcommands import second_words, words_of

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("role", ["admin", "certs", "secrets", "pay"])
def test_the_overview_of_a_role_names_each_subcommand_with_its_actions(role: str) -> None:
    (overview,) = [each.parser.description or "" for each in words_of(cli.build_parser()) if each.name == role]
    missing = []
    for command in second_words(role):
        usages = " ".join(re.findall(rf"(?m)^  {command.name}(?: \S+)*(?=  |$)", overview))
        actions = [] if "ACTION" in usages else [action.name for action in words_of(command.parser)]
        missing += [(command.name, word) for word in (command.name, *actions) if word not in usages]
    assert missing == []
