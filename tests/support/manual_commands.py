"""Find the command lines of `cloudgrpc` and of scripts/ on a page of the manual, as the words that a shell would pass.

A page has commands in code blocks, between backticks, and in running text, such as the hints in the table of errors.
Placeholders are replaced by sample values, so that the real parsers can read them.
"""

from __future__ import annotations

import re
import shlex
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple

from support.manual import blocks, prose, spans

if TYPE_CHECKING:
    from collections.abc import Iterator

PROGRAM = "cloudgrpc"

# What can stand before the program's name.
PROMPT = r"\w*\$ +"
DIAGRAM_ARROW = r"\w+->>\w+: "
CRON_SCHEDULE = r"(?:[\d*,/-]+ ){5}"
VARIABLE = r"[A-Z_]+=\S+ "
PYTHON = r"(?:\S*/)?python[\d.]* "
LEADERS = (PROMPT, DIAGRAM_ARROW, CRON_SCHEDULE, VARIABLE, PYTHON, "ExecStart=", "sudo ", r"runuser -u \w+ -- ")
LEADER = re.compile(f"^(?:{'|'.join(LEADERS)})*")
OPERATORS = re.compile(r"[();&|]+")
REDIRECTION = re.compile(r"[<>&]*[<>][<>&]*")
OMISSIONS = ("…", "...")

# Values for the placeholders whose parser wants a number or a certain form. Any other placeholder is a valid value.
SAMPLES = {
    "CAPACITY_GB": "5",
    "COMMAND": "ls",
    "HOST:PORT": "drive.example.org:443",
    "N": "1",
    "P": "9100",
    "PORT": "9001",
    "SHELL": "bash",
    "SIZE": "1GB",
    "{command}": "ls",
}

# In running text, a command ends at a punctuation mark or at one of these words.
SENTENCE_END = re.compile(r"[.,;:](?: |$)|[()|`]|<br>")
SENTENCE_WORDS = frozenset(["To", "and", "at", "does", "here", "is", "lists", "on", "or", "shows", "there", "to"])


class CommandLine(NamedTuple):
    """`program`: "cloudgrpc" or the path of a script. `may_lack_arguments`: the page only names the command."""

    program: str
    words: tuple[str, ...]
    may_lack_arguments: bool = False

    def __str__(self) -> str:
        return " ".join([self.program, *self.words])


def command_lines(text: str) -> Iterator[CommandLine]:
    for line in [*_code_lines(text), *spans(text), *_table_variants(text)]:
        yield from _in_shell_line(line)
    yield from _in_running_text(text)


def _code_lines(text: str) -> Iterator[str]:
    """Yield the lines of fenced and of indented code blocks. A line that ends in a backslash is continued."""
    fenced = [block for _, block in blocks(text)]
    indented = re.findall(r"(?m)(?:^ {4}.*\n)+", prose(text))
    for block in [*fenced, *indented]:
        for line in block.replace("\\\n", " ").splitlines():
            yield line.strip()


def _table_variants(text: str) -> Iterator[str]:
    """Yield the commands of tables whose first column has the heading "`COMMAND` with", and arguments below it."""
    for command, rows in re.findall(r"(?m)^\| `([^`]+)` with \|.*\n((?:\|.*\n)+)", text):
        for first_cell in re.findall(r"(?m)^\|([^|]*)\|", rows):
            for arguments in spans(first_cell):
                yield f"{command} {arguments}"


def _in_shell_line(line: str) -> Iterator[CommandLine]:
    """Yield the commands of a line. A program without arguments is left out, as the page may only name its file."""
    # Other lines may be in any language, with quotes that a shell could not read.
    if not re.search(r"(?:^|[ /(])cloudgrpc |scripts/\w+\.py", line):
        return
    for words in _simple_commands(LEADER.sub("", line)):
        program, *arguments = words[1:] if words[0] == "sudo" else words
        if not arguments:
            continue
        if program == "scripts/run.py" or re.fullmatch(r"(?:\S*/)?cloudgrpc", program):
            yield _with_samples(PROGRAM, arguments)
        elif re.fullmatch(r"scripts/\w+\.py", program):
            yield _with_samples(program, arguments)


def _simple_commands(line: str) -> list[list[str]]:
    """Split a line of the shell at its operators, and drop its redirections and its comment."""
    lexer = shlex.shlex(line, posix=True, punctuation_chars=True)
    lexer.whitespace_split = True
    commands: list[list[str]] = [[]]
    for token in lexer:
        if OPERATORS.fullmatch(token):
            commands.append([])
        elif REDIRECTION.fullmatch(token):
            next(lexer, None)
        else:
            commands[-1].append(token)
    return [words for words in commands if words]


def _in_running_text(text: str) -> Iterator[CommandLine]:
    lines = [line for line in prose(text).splitlines() if not line.startswith("    ")]
    without_code = re.sub(r"`[^`\n]+`", "`", "\n".join(lines))
    for found in re.finditer(r"(?<![\w/.-])cloudgrpc (?=([a-z-].*))", without_code):
        phrase = SENTENCE_END.split(found[1])[0]
        words = takewhile(lambda word: word not in SENTENCE_WORDS, shlex.split(phrase.replace("'", "")))

        # A fact that is joined to a word, as in "status{which}", stands for further arguments.
        arguments = [re.sub(r"(?<=\w)\{\w+\}$", "", word) for word in words]
        yield _with_samples(PROGRAM, arguments)._replace(may_lack_arguments=True)


def _with_samples(program: str, arguments: list[str]) -> CommandLine:
    """Replace the placeholders, and keep the arguments that square brackets mark as optional."""
    words = []
    for argument in arguments:
        word = argument if "=" in argument else argument.strip("[]")
        for omission in OMISSIONS:
            word = word.removesuffix(omission)
        if word or not argument:
            words.append(SAMPLES.get(word, word))
    has_omission = any(argument in OMISSIONS for argument in arguments)
    return CommandLine(program, tuple(words), may_lack_arguments=has_omission)
