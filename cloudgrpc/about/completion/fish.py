"""Generate the completion script for fish 3.0 or later."""

from __future__ import annotations

from string import Template
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.about.completion.script_text import encode_values, format_path, group_options_by_values, is_flag, shorten

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from cloudgrpc.about.command_tree import CommandNode

SCRIPT = Template(r"""# Completes cloudgrpc $version in fish; made by: cloudgrpc completion fish

function __cloudgrpc_words --no-scope-shadowing
    set commands
    set flags
    set valued
    set many
    set arguments
    switch $$argv[1]
$words
    end
end

function __cloudgrpc_values --no-scope-shadowing
    switch $$argv[1]
$values
        case '*'
            set values ''
    end
end

function __cloudgrpc_complete
    set -l path ''
    set -l option ''
    set -l place 1
    set -l is_rest ''
    set -l prefix ''
    set -l commands
    set -l flags
    set -l valued
    set -l many
    set -l arguments
    set -l values
    set -l words (commandline -opc)
    set -l cur (commandline -ct)
    __cloudgrpc_words ''
    for word in $$words[2..-1]
        if test -n "$$option"
            set option ''
            continue
        end
        switch "$$is_rest$$word"
            case --
                set is_rest +
            case '-*'
                if contains -- $$word (string replace -r '\t.*' '' -- $$valued)
                    set option $$word
                end
            case '*'
                if test $$place = 1; and contains -- $$word (string replace -r '\t.*' '' -- $$commands)
                    set path "$$path $$word"
                    __cloudgrpc_words $$path
                else
                    set place (math $$place + 1)
                end
        end
    end
    if test -z "$$option$$is_rest"; and string match -q -- '--*=*' $$cur
        set option (string replace -r '=.*' '' -- $$cur)
        set cur (string replace -r '^[^=]*=' '' -- $$cur)
        set prefix $$option=
    end
    if test -n "$$option"
        __cloudgrpc_values "$$path $$option"
    else if test -z "$$is_rest"; and string match -q -- '-*' $$cur
        printf '%s\n' $$flags $$valued
        return
    else if test -n "$$commands"; and test $$place = 1
        printf '%s\n' $$commands
        return
    else
        set -l last (count $$arguments)
        if test -n "$$many"; and test $$place -gt $$last
            set place $$last
        end
        if test $$place -gt $$last
            # Where nothing else stands, the options are what can follow.
            test -z "$$is_rest"; and printf '%s\n' $$flags $$valued
            return
        end
        set values $$arguments[$$place]
    end
    switch "$$values"
        case file
            printf '%s\n' $$prefix(__fish_complete_path $$cur)
        case folder
            printf '%s\n' $$prefix(__fish_complete_directories $$cur '')
        case 'choice *'
            printf '%s\n' $$prefix(string split ' ' -- $$values)[2..-1]
    end
end

complete -c cloudgrpc -f -a '(__cloudgrpc_complete)'
""")
INDENT = "    "


def script(root: CommandNode) -> str:
    words = "\n".join(line for command in root.walk() for line in _format_case(command))
    values = "\n".join(
        f"{INDENT * 2}case {' '.join(map(_quote, keys))}\n{INDENT * 3}set values {_quote(encoded)}"
        for encoded, keys in group_options_by_values(root)
    )
    return SCRIPT.substitute(version=__version__, words=words, values=values)


def _format_case(command: CommandNode) -> Iterator[str]:
    """Yield the fish `case` block that sets what can follow a subcommand, omitting empty variables.

    `flags` lists the options that don't need a value, and `valued` lists the rest. `many` means that the last argument
    can be repeated, and `arguments` says what to offer at each position.
    """
    yield f"{INDENT * 2}case {_quote(format_path(command))}"
    tables = {
        "commands": [_format_candidate(subcommand.name, subcommand.meaning) for subcommand in command.words],
        "flags": _list_options(command, are_flags=True),
        "valued": _list_options(command, are_flags=False),
        "many": ["1"] if any(argument.is_many for argument in command.arguments[-1:]) else [],
        "arguments": [encode_values(argument.values) for argument in command.arguments],
    }
    for name, entries in tables.items():
        if entries:
            yield f"{INDENT * 3}set {name} {' '.join(map(_quote, entries))}"


def _list_options(command: CommandNode, *, are_flags: bool) -> list[str]:
    chosen: Iterable[tuple[str, str]] = (
        (name, option.meaning) for option in command.options if is_flag(option) == are_flags for name in option.names
    )
    return [_format_candidate(name, description) for name, description in chosen]


def _format_candidate(name: str, description: str) -> str:
    return f"{name}\t{shorten(description)}"


def _quote(text: str) -> str:
    return "'" + text.replace("\\", "\\\\").replace("'", "\\'") + "'"
