"""Generate the bash completion script. It has no dependencies, and works with the bash 3.2 shipped in macOS."""

from __future__ import annotations

from string import Template
from typing import TYPE_CHECKING

from cloudgrpc import __version__
from cloudgrpc.about.completion.script_text import encode_values, format_path, group_options_by_values, is_flag

if TYPE_CHECKING:
    from cloudgrpc.about.command_tree import CommandNode

# The script splits the command line itself, because bash also splits words at = and :, as in --gateway=host:50051. "-o
# default" leaves file name completion to bash, which knows how to quote them. `compopt` turns that off where no file is
# expected, but isn't available in bash 3.2.
SCRIPT = Template(
    r"""# Completes cloudgrpc $version in bash; made by: cloudgrpc completion bash

_cloudgrpc_words() {
    commands= flags= valued= many= arguments=()
    case $$1 in
$words
    esac
}

_cloudgrpc_values() {
    case $$1 in
$values
    *) values= ;;
    esac
}

_cloudgrpc() {
    local path= option= place=0 is_rest= words word commands flags valued many arguments values prefix= cur
    read -r -a words <<< "$${COMP_LINE:0:COMP_POINT}"
    while ((${#words[@]})) && [[ $${words[0]} != "$$1" ]]; do words=("$${words[@]:1}"); done
    case $${COMP_LINE:0:COMP_POINT} in
    *[[:space:]]) cur= ;;
    *) cur=$${words[${#words[@]}-1]}; unset "words[${#words[@]}-1]" ;;
    esac
    _cloudgrpc_words ''
    for word in "$${words[@]:1}"; do
        if [[ $$option ]]; then option=; continue; fi
        case $$is_rest$$word in
        --) is_rest=+ ;;
        -*) [[ " $$valued " == *" $$word "* ]] && option=$$word ;;
        *) if [[ $$place == 0 && " $$commands " == *" $$word "* ]]; then
               path+=" $$word"
               _cloudgrpc_words "$$path"
           else
               ((place++))
           fi ;;
        esac
    done
    if [[ ! $$option && ! $$is_rest && $$cur == --*=* ]]; then
        option=$${cur%%=*} cur=$${cur#*=}
        [[ $$COMP_WORDBREAKS == *=* ]] || prefix=$$option=
    fi
    if [[ $$option ]]; then
        _cloudgrpc_values "$$path $$option"
    elif [[ ! $$is_rest && $$cur == -* ]]; then
        values="choice $$flags $$valued"
    elif [[ $$commands && $$place == 0 ]]; then
        values="choice $$commands"
    else
        [[ $$many ]] && ((place >= ${#arguments[@]})) && place=$$((${#arguments[@]} - 1))
        values=$${arguments[place]}
        # Where nothing else stands, the options are what can follow.
        [[ $$values || $$is_rest ]] || ((${#arguments[@]} > place)) || values="choice $$flags $$valued"
    fi
    COMPREPLY=()
    case $$values in
    file) [[ $$prefix ]] && COMPREPLY=($$(compgen -P "$$prefix" -f -- "$$cur")) ;;
    folder) compopt +o default -o dirnames 2> /dev/null ;;
    *) compopt +o default 2> /dev/null
       COMPREPLY=($$(compgen -P "$$prefix" -W "$${values#choice}" -- "$$cur")) ;;
    esac
}

complete -o default -F _cloudgrpc cloudgrpc
""".replace("${#", "$${#")
)


def script(root: CommandNode) -> str:
    words = "\n".join(_format_case(f"'{format_path(node)}'", _format_assignments(node)) for node in root.walk())
    values = "\n".join(
        _format_case("|".join(f"'{key}'" for key in keys), f"values='{encoded}'")
        for encoded, keys in group_options_by_values(root)
    )
    return SCRIPT.substitute(version=__version__, words=words, values=values)


def _format_case(pattern: str, body: str) -> str:
    return f"    {pattern}) {body} ;;"


def _format_assignments(command: CommandNode) -> str:
    """Return the shell assignments that say what can follow a subcommand, omitting empty variables."""
    flag_names: list[str] = []
    valued_names: list[str] = []
    for option in command.options:
        if is_flag(option):
            flag_names += option.names
        else:
            valued_names += option.names
    is_last_argument_repeated = bool(command.arguments) and command.arguments[-1].is_many

    variables = {
        "commands": " ".join(subcommand.name for subcommand in command.words),
        "flags": " ".join(flag_names),
        "valued": " ".join(valued_names),
        "many": "1" if is_last_argument_repeated else "",
    }
    assignments = [f"{name}='{value}'" for name, value in variables.items() if value]
    if command.arguments:
        array = " ".join(f"'{encode_values(argument.values)}'" for argument in command.arguments)
        assignments.append(f"arguments=({array})")
    return " ".join(assignments)
