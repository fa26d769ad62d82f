"""Find the `cloudgrpc` and scripts/ command lines on a manual page, and split them into words as a shell would.

Commands can appear in code blocks, between backticks, and in running text, such as the hints in the error table.
Placeholders are replaced with sample values, so that the real parsers can read them.
"""

from __future__ import annotations

import re
import shlex
from itertools import takewhile
from typing import TYPE_CHECKING, NamedTuple

from support.docs.manual import code_blocks, code_spans, strip_code_blocks

if TYPE_CHECKING:
    from collections.abc import Iterator

PROGRAM = "cloudgrpc"

# Patterns that can appear before the program name.
PROMPT = r"\w*\$ +"
DIAGRAM_ARROW = r"\w+->>\w+: "
CRON_SCHEDULE = r"(?:[\d*,/-]+ ){5}"
VARIABLE = r"[A-Z_]+=\S+ "
PYTHON = r"(?:\S*/)?python[\d.]* "
PREFIX_PATTERNS = (PROMPT, DIAGRAM_ARROW, CRON_SCHEDULE, VARIABLE, PYTHON, "ExecStart=", "sudo ", r"runuser -u \w+ -- ")
COMMAND_PREFIX = re.compile(f"^(?:{'|'.join(PREFIX_PATTERNS)})*")
OPERATORS = re.compile(r"[();&|]+")
REDIRECTION = re.compile(r"[<>&]*[<>][<>&]*")
ELLIPSES = ("…", "...")

# Sample values for placeholders that must be a number or have a particular format. Any other placeholder is already a
# valid value.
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
STOP_WORDS = frozenset(["To", "and", "at", "does", "here", "is", "lists", "on", "or", "shows", "there", "to"])


class CommandLine(NamedTuple):
    """A command line found in the manual.

    `program`: "cloudgrpc" or a script's path. `may_lack_arguments`: whether the page only mentions the command, rather
    than giving it in full.
    """

    program: str
    words: tuple[str, ...]
    may_lack_arguments: bool = False

    def __str__(self) -> str:
        return " ".join([self.program, *self.words])


def command_lines(text: str) -> Iterator[CommandLine]:
    for line in [*_code_lines(text), *code_spans(text), *_table_variants(text)]:
        yield from _find_in_shell_line(line)
    yield from _find_in_running_text(text)


def _code_lines(text: str) -> Iterator[str]:
    """Yield the lines of fenced and indented code blocks, joining lines that end in a backslash."""
    fenced = [block for _, block in code_blocks(text)]
    indented = re.findall(r"(?m)(?:^ {4}.*\n)+", strip_code_blocks(text))
    for block in [*fenced, *indented]:
        for line in block.replace("\\\n", " ").splitlines():
            yield line.strip()


def _table_variants(text: str) -> Iterator[str]:
    """Yield commands from tables whose first column is headed "`COMMAND` with" and lists arguments."""
    for command, rows in re.findall(r"(?m)^\| `([^`]+)` with \|.*\n((?:\|.*\n)+)", text):
        for first_cell in re.findall(r"(?m)^\|([^|]*)\|", rows):
            for arguments in code_spans(first_cell):
                yield f"{command} {arguments}"


def _find_in_shell_line(line: str) -> Iterator[CommandLine]:
    """Yield the commands in a line. Skip a program without arguments, since it may just be a file name."""
    # Other lines could be in any language, with quoting that a shell can't parse.
    if not re.search(r"(?:^|[ /(])cloudgrpc |scripts/\w+\.py", line):
        return
    # An apostrophe inside a word of sample output doesn't start a quoted string.
    line = re.sub(r"(?<=[a-z])'(?=[a-z])", "", line)
    for words in _split_commands(COMMAND_PREFIX.sub("", line)):
        program, *arguments = words[1:] if words[0] == "sudo" else words
        if not arguments:
            continue
        if program == "scripts/run.py" or re.fullmatch(r"(?:\S*/)?cloudgrpc", program):
            yield _with_samples(PROGRAM, arguments)
        elif re.fullmatch(r"scripts/\w+\.py", program):
            yield _with_samples(program, arguments)


def _split_commands(line: str) -> list[list[str]]:
    """Split a shell line at its operators, and drop any redirections and comment."""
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


def _find_in_running_text(text: str) -> Iterator[CommandLine]:
    lines = [line for line in strip_code_blocks(text).splitlines() if not line.startswith("    ")]
    without_code = re.sub(r"`[^`\n]+`", "`", "\n".join(lines))
    for match in re.finditer(r"(?<![\w/.-])cloudgrpc (?=([a-z-].*))", without_code):
        phrase = SENTENCE_END.split(match[1])[0]
        words = takewhile(lambda word: word not in STOP_WORDS, shlex.split(phrase.replace("'", "")))

        # A placeholder attached to a word, as in "status{which}", stands for additional arguments.
        arguments = [re.sub(r"(?<=\w)\{\w+\}$", "", word) for word in words]
        yield _with_samples(PROGRAM, arguments)._replace(may_lack_arguments=True)


def _with_samples(program: str, arguments: list[str]) -> CommandLine:
    """Replace the placeholders, and keep the arguments that square brackets mark as optional."""
    words = []
    for argument in arguments:
        word = argument if "=" in argument else argument.strip("[]")
        for ellipsis in ELLIPSES:
            word = word.removesuffix(ellipsis)
        if word or not argument:
            words.append(SAMPLES.get(word, word))
    has_ellipsis = any(argument in ELLIPSES for argument in arguments)
    return CommandLine(program, tuple(words), may_lack_arguments=has_ellipsis)
