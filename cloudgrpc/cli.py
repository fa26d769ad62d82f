"""Parse the command line, run the subcommand, report any error and return the exit code.

The first argument, such as `gateway` or `shell`, is called the role. A role's module is only imported when the role
runs, which keeps --help fast.
"""

from __future__ import annotations

import argparse
import gc
import importlib
import logging
import os
import sys
import textwrap
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

from cloudgrpc import __version__, deployment
from cloudgrpc.about.flags import add_about
from cloudgrpc.admin.flags import DATABASE_SUBCOMMANDS, VIEWS, add_admin, add_certs, add_secrets, build_database_parser
from cloudgrpc.doctor.flags import add_doctor
from cloudgrpc.errors import CloudError, Exit, OutputFailed, SystemUnsupported, Unexpected
from cloudgrpc.export.flags import add_export
from cloudgrpc.serve import container_user
from cloudgrpc.serve.flags import add_serve
from cloudgrpc.setup import service_user
from cloudgrpc.setup.flags import add_move, add_setup
from cloudgrpc.shell import command_table
from cloudgrpc.system import executable, late_imports
from cloudgrpc.system.invocation import Invocation
from cloudgrpc.terminal import language, streams
from cloudgrpc.terminal.flags import add_trust_flags, flags_among
from cloudgrpc.terminal.home_paths import expand_flag_value, resolve_setting_path
from cloudgrpc.terminal.language import translate, translate_advice
from cloudgrpc.terminal.overview import OverviewHelp, format_groups
from cloudgrpc.text import numbers
from cloudgrpc.text.invisible_characters import trim

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cloudgrpc.config import Config, Key

MODULES = {
    "gateway": "cloudgrpc.servers.gateway.role",
    "node": "cloudgrpc.servers.node.role",
    "shell": "cloudgrpc.shell.role",
    # Implemented by the shell's `pay` command.
    "pay": "cloudgrpc.shell.role",
    "admin": "cloudgrpc.admin.role",
    "certs": "cloudgrpc.admin.certs.role",
    "secrets": "cloudgrpc.admin.secrets.role",
    "demo-cluster": "cloudgrpc.servers.demo.role",
}
# Roles that describe this program, or check or set up this machine. They must work without valid settings, so their
# `run` function receives a settings loader instead of the settings themselves.
UTILITY_MODULES = {
    "version": "cloudgrpc.about.version",
    "serve": "cloudgrpc.serve.role",
    "setup": "cloudgrpc.setup.role",
    "upgrade": "cloudgrpc.setup.role",
    "uninstall": "cloudgrpc.setup.role",
    "move": "cloudgrpc.setup.server_move",
    "export": "cloudgrpc.export.role",
    "doctor": "cloudgrpc.doctor.role",
    "completion": "cloudgrpc.about.completion.role",
    "man": "cloudgrpc.about.manual.role",
    "config": "cloudgrpc.config.sample",
}
WINDOWS_MODULES = {MODULES["shell"], MODULES["admin"], UTILITY_MODULES["version"], UTILITY_MODULES["completion"]}
# Roles that also work on the data folder of `serve`, using the settings stored in it.
SERVED_ROLES = frozenset({"serve", "export", "doctor", *MODULES}) - {"demo-cluster"}
SERVERS = (("serve",), ("gateway",), ("node",), ("demo-cluster",), ("pay", "sandbox"))

# The headings in `cloudgrpc --help`.
ROLE_GROUPS = {
    "Main commands": ("gateway", "node", "shell", "admin", "pay", "demo-cluster"),
    "Install a server": ("setup", "serve", "upgrade", "move", "uninstall"),
    "Look after a server": ("doctor", "export", "secrets", "certs"),
    "Reference": ("config", "man", "completion", "version"),
}

# A hidden role that only the gateway starts.
DECODER = "decode-previews"

SANDBOX = "cloudgrpc.servers.demo.campay_sandbox"
DESCRIPTION = """Self-hosted cloud storage, built for low-cost phones, expensive data and
admins who aren't engineers.

Try it on this machine:       cloudgrpc demo-cluster
Then, in another terminal:    cloudgrpc shell
Or run one shell command:     cloudgrpc ls
Set up a server:              cloudgrpc setup
Or run one without root:      cloudgrpc serve
"""
GATEWAY_HELP = (
    "gateway to connect to, or a comma-separated list (default: the one in your settings, then the one you last signed "
    "in to, then 127.0.0.1:50051)"
)
EXIT_CODES = """exit codes:
  0 success   1 failure   2 invalid usage or settings   3 missing copies
  4 data lost (3 and 4: health reports)   10 unavailable   11 not signed in
  12 not found   13 already exists   14 invalid input   15 not possible now
  16 conflict   17 timed out   18 data loss   19 not allowed
  20 limit exceeded   130 interrupted
"""


def main(argv: Sequence[str] | None = None) -> NoReturn:
    """Prepare the process, run the role (the subcommand, such as `gateway`) and exit with its exit code."""
    # Disable garbage collection during imports. It would find nothing, and accounts for a seventh of import time.
    gc.disable()
    # No forked child uses gRPC, and its fork handlers sometimes crash one before it can start another program.
    os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
    try:
        executable.prepare_process()
        # Run the preview decoder before reading any settings, so that its process never holds the secrets in them.
        if sys.argv[1:] == [DECODER]:
            _resume_gc()
            sys.exit(importlib.import_module("cloudgrpc.decoder.worker").run())
        sys.exit(_run_with_streams(sys.argv[1:] if argv is None else argv))
    except KeyboardInterrupt:
        # Ctrl-C was pressed before the role started.
        sys.exit(Exit.INTERRUPTED)
    finally:
        gc.enable()


def _run_with_streams(argv: Sequence[str]) -> int:
    """Call `run`, and also report a failure to write the final output or the --help text."""
    streams.prepare(is_server=any(tuple(argv[: len(words)]) == words for words in SERVERS))
    exit_code = Exit.OK
    try:
        try:
            exit_code = run(argv)
        finally:
            # Flushing may fail if the reading process has exited, or if the output is a server's log.
            with suppress(OSError):
                sys.stdout.flush()
    except OutputFailed as error:
        _print_error(error)
        return exit_code or error.exit_code
    return exit_code


def run(argv: Sequence[str]) -> int:
    """Run the role (the subcommand, such as `gateway` or `shell`) given in the arguments and return the exit code."""
    language.select(language.detect_command_language(argv))
    args = parse_arguments(argv)
    try:
        if sys.platform == "win32" and args.module not in WINDOWS_MODULES:
            raise SystemUnsupported(role=" ".join([args.role, *getattr(args, "words", [])[:1]]))
        # How the command was started. The defaults describe a run without sudo.
        args.invocation = Invocation()
        _enter_deployment(args)
        service_user.switch_to_owner(args, argv, partial(_find_data_folder, args))
        if args.role in UTILITY_MODULES:
            # Utilities such as `doctor` must work without valid settings, so they get a loader instead.
            return importlib.import_module(args.module).run(partial(_load_config, args), args) or Exit.OK
        config = _load_config(args)
        _set_up_log(config.logging.level)
        _set_up_grpc(args, config)
        if args.module == MODULES["shell"]:
            # Speed up startup by importing gRPC with placeholders for the modules that the shell doesn't use.
            late_imports.import_grpc()
        role = importlib.import_module(args.module)
        _resume_gc()
        return role.run(config, args) or Exit.OK
    except CloudError as error:
        return _print_error(error)
    except KeyboardInterrupt:
        return Exit.INTERRUPTED
    except BrokenPipeError:
        # The program reading our output (such as `head`) has exited. Discard the rest, so that flushing can't fail.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return Exit.OK
    except Exception as error:
        # This is a bug. Log the traceback and show the user only a message.
        logging.getLogger(__name__).exception("%s failed unexpectedly", args.role)
        return _print_error(Unexpected(fault=f"{type(error).__name__}: {error}"))


def _enter_deployment(args: argparse.Namespace) -> None:
    """Drop root privileges in the container image, and select the `serve` data folder if the command uses it.

    `cloudgrpc serve` keeps its settings in its data folder. Other subcommands (`SERVED_ROLES`) use those settings too,
    unless the user names a settings file.
    """
    starts_serve = args.role == "serve" and not (args.check or args.replace_disk)
    if deployment.is_container():
        if starts_serve or args.role in {"gateway", "node"}:
            container_user.prepare_mounts_and_drop_root(has_disks=starts_serve)
        else:
            container_user.drop_root()
    if args.role == "serve":
        deployment.select_served_folder(args.data_dir, may_be_new=True)
    elif args.role in SERVED_ROLES and not (args.config or os.environ.get("CLOUDGRPC_CONFIG")):
        deployment.select_served_folder(args.data_dir, may_be_new=False)
    else:
        return
    is_server_specified = any(getattr(args, option, None) for option in ("data_dir", "gateway", "sources"))
    if args.role in deployment.SERVER_ROLES and not (starts_serve or is_server_specified):
        from cloudgrpc.serve import last_folder

        # The default data folder depends on the working directory, so the user may be in the wrong one.
        last_folder.report_if_elsewhere()


def _find_data_folder(args: argparse.Namespace) -> Path | None:
    """Return the command's data folder, or None if it depends on settings that can't be read."""
    if served_folder := deployment.get_serve_folder():
        return served_folder
    try:
        if chosen := args.data_dir or os.environ.get("CLOUDGRPC_DATA_FOLDER"):
            return Path(resolve_setting_path(chosen)).absolute()
        return _load_config(args, tolerated=[]).data_folder.absolute()
    except (CloudError, OSError):
        return None


def _resume_gc() -> None:
    """Re-enable garbage collection, excluding all existing objects.

    Most of them were created by imports and live as long as the process, so scanning them would waste time.
    """
    if not gc.isenabled():
        gc.freeze()
        # A batch of small files creates thousands of short-lived objects. By default, Python would collect after every
        # 700.
        gc.set_threshold(20_000)
        gc.enable()


def parse_arguments(argv: Sequence[str]) -> argparse.Namespace:
    """Parse the arguments and set `module` to the module that runs the role (the first argument, such as `admin`).

    `args.words` contains the role's subcommand and its arguments, still unparsed. A `--` means that arguments must be
    taken literally, so it turns off `~` expansion and reordering.

    Exits the process after --help or if the arguments are invalid.
    """
    parser = build_parser(only=_detect_role(argv))
    argv = _insert_role(parser, argv if "--" in argv else [expand_flag_value(word) for word in argv])
    args = parser.parse_args(argv)
    args.module = {**MODULES, **UTILITY_MODULES}[args.role]
    if args.role in UTILITY_MODULES:
        # Shell completion and the man page are generated from these parsers.
        args.parser = parser
        args.further = _build_subcommand_parsers()
    # These subcommands open the database directly, without a gateway.
    if args.role == "admin" and args.words[:1] and args.words[0] in DATABASE_SUBCOMMANDS:
        args.module = DATABASE_SUBCOMMANDS[args.words[0]]
        return build_database_parser(args.words[0], _build_common_parser()).parse_args(args.words[1:], args)
    if args.role == "node":
        args.host = _choose_node_host(parser, args)
    # This variable is only set in the node service that `setup` installs.
    if args.role == "node" and service_user.UPGRADES_VARIABLE in os.environ:
        args.module = "cloudgrpc.setup.node_service"
    if args.role == "pay" and args.words[:1] == ["sandbox"]:
        args.module = SANDBOX
        return _build_sandbox_parser().parse_args(args.words[1:], args)
    words = getattr(args, "words", [])
    flags, other_words = flags_among(words)
    # Move role flags that were typed after the subcommand, as in `shell ls --tls`, in front of it.
    if flags and "--" not in argv:
        return parse_arguments([*argv[: -len(words)], *flags, *other_words])
    # Reparse `admin status` as `admin --status`.
    if args.role == "admin" and _is_view_command(words) and "--" not in argv:
        return parse_arguments([*argv[: -len(words)], f"--{words[0]}", *words[1:]])
    if args.role == "pay":
        # Without a subcommand, `pay` prints its help.
        args.words = ["pay", *args.words] if args.words else _exit_with_help(parser, "pay")
    return args


def _detect_role(argv: Sequence[str]) -> str:
    """Return the only subcommand whose parser is needed, such as "node", or "" if any might be.

    This speeds up startup, because building all the parsers takes 10 ms.
    """
    first = argv[0] if argv else "help"
    if first in MODULES:
        return first
    if first in UTILITY_MODULES or first == "help" or first.startswith("-"):
        return ""
    return "shell" if first in _shell_commands() else ""


def _shell_commands() -> list[str]:
    return [name for names in command_table.NAMES.values() for name in names]


def _insert_role(parser: argparse.ArgumentParser, argv: Sequence[str]) -> Sequence[str]:
    """Expand shortcuts: `ls` becomes `shell ls`, and `help node` becomes `node --help`.

    For a likely typo, suggest a correction and exit.
    """
    _, words = flags_among(argv)
    if not words or words[0] in MODULES or words[0] in UTILITY_MODULES or words[0].startswith("-"):
        return argv
    if words[0] == "help" and all(word in MODULES or word in UTILITY_MODULES for word in words[1:]):
        return [*words[1:], "--help"]
    commands = _shell_commands()
    if words[0] in commands:
        return ["shell", *argv]
    if closest_command := command_table.suggest_command(words[0], [*MODULES, *UTILITY_MODULES, *commands, *VIEWS]):
        suggestion = f"admin {closest_command}" if closest_command in VIEWS else closest_command
        parser.error(f"unknown command {words[0]!r}; did you mean: cloudgrpc {suggestion}")
    return argv


def _is_view_command(words: Sequence[str]) -> bool:
    """Return whether the arguments after `admin` name a report: one of `VIEWS`, or `user EMAIL`."""
    if len(words) > 1 and words[0] == "user":
        return not words[1].startswith("-") and all(word == "--json" for word in words[2:]) and "@" in words[1]
    return bool(words) and words[0] in VIEWS


def _build_subcommand_parsers() -> dict[tuple[str, str], argparse.ArgumentParser]:
    """Return the subcommand parsers that aren't part of their role's parser, keyed by (role, subcommand)."""
    database_parsers = {
        ("admin", subcommand): build_database_parser(subcommand, _build_common_parser())
        for subcommand in DATABASE_SUBCOMMANDS
    }
    return {("pay", "sandbox"): _build_sandbox_parser(), **database_parsers}


def _exit_with_help(parser: argparse.ArgumentParser, role: str) -> NoReturn:
    parser.parse_args([role, "--help"])
    raise AssertionError("--help always exits the process")


def _print_error(error: CloudError) -> int:
    """Print an error and its advice in the user's language, and return its exit code."""
    print(f"{translate(error)}\n{translate_advice(error)}", file=sys.stderr)
    return error.exit_code


def build_parser(*, only: str = "") -> argparse.ArgumentParser:
    """Build the command-line parser. If `only` is given, add just that role to speed up startup."""
    common = _build_common_parser()
    parser = argparse.ArgumentParser(
        prog="cloudgrpc",
        description=DESCRIPTION,
        epilog=EXIT_CODES,
        add_help=False,
    )
    roles = parser.add_subparsers(dest="role", metavar="COMMAND", required=True)
    parser.add_argument("-h", "--help", action=OverviewHelp, render=lambda _: _format_overview(parser, roles))
    parser.add_argument("--version", action="version", version=f"cloudgrpc {__version__}")
    adders = {
        "gateway": _add_gateway,
        "node": _add_node,
        "shell": _add_shell,
        "pay": _add_pay,
        "admin": add_admin,
        "certs": add_certs,
        "secrets": add_secrets,
        "demo-cluster": _add_demo_cluster,
    }
    utilities = [add_serve, add_setup, add_move, add_export, add_doctor, add_about]
    for add in [adders[only]] if only else [*adders.values(), *utilities]:
        add(roles, common)
    return parser


def _format_overview(
    parser: argparse.ArgumentParser, roles: argparse._SubParsersAction[argparse.ArgumentParser]
) -> str:
    """Return the text of `cloudgrpc --help`, with the commands grouped under headings."""
    summaries = {role.dest: role.help or "" for role in roles._choices_actions}  # noqa: SLF001 - argparse has no public list of them
    groups = {heading: {name: summaries[name] for name in names} for heading, names in ROLE_GROUPS.items()}
    return f"""{parser.format_usage()}
{DESCRIPTION}
{format_groups(groups)}

Add --help to any command for details.

{EXIT_CODES}"""


def _build_common_parser() -> argparse.ArgumentParser:
    """Return a parent parser with the flags that the subcommands share."""
    common = argparse.ArgumentParser(add_help=False)
    common.add_argument("--config", metavar="FILE", type=Path, help="settings file (default: ./config.toml)")
    common.add_argument("--data-dir", metavar="DIR", help="data folder (default: ./cloudgrpc-data)")
    common.add_argument(
        "--log-level",
        choices=["debug", "info", "warning", "error"],
        help="minimum severity of messages logged to stderr",
    )
    # serve and demo-cluster pass this flag to their child processes, so that those exit even if the parent is killed.
    common.add_argument("--exit-with-parent", action="store_true", help=argparse.SUPPRESS)
    return common


def _add_gateway(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    gateway = roles.add_parser(
        "gateway",
        parents=[common],
        help="run the gateway, which serves browsers, clients and nodes",
        description=(
            "Serve clients and storage nodes over gRPC, and serve the web app on [web] port (default: 8080). The web "
            "app's URL is printed at startup."
        ),
    )
    gateway.add_argument("--host", help="address to listen on (default: 127.0.0.1)")
    gateway.add_argument("--port", type=int, help="port to listen on (default: 50051)")


def _add_node(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    node = roles.add_parser(
        "node",
        parents=[common],
        help="run a storage node",
        description="""Run a storage node. The node stores chunks in DIR/node_storage_ID/ or in an
object store, and joins the cluster as soon as the gateway is reachable.""",
        epilog="""examples:
  cloudgrpc node node1 9001 2
  cloudgrpc node node4 localhost 9004 5
  cloudgrpc node node4 9004 5 --host 192.0.2.14 --join -""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    node.add_argument("node_id", metavar="ID", help="the node's name in the cluster, such as node1")
    node.add_argument("positional_host", metavar="HOST", nargs="?", type=_parse_host, help="same as --host")
    node.add_argument("port", metavar="PORT", type=int, help="port to listen on, such as 9001")
    node.add_argument(
        "capacity_gb", metavar="CAPACITY_GB", type=numbers.parse_decimal, help="maximum storage to use, in GB"
    )
    node.add_argument(
        "--host",
        help=(
            "address to listen on, which the gateway and other nodes use to reach this node; if the gateway can't "
            "reach it, the node uses outbound connections instead (default: 127.0.0.1)"
        ),
    )
    node.add_argument(
        "--store",
        metavar="URL",
        type=trim,
        help=(
            "store chunks in an object store: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX; set its "
            "endpoint and credentials in [store]"
        ),
    )
    node.add_argument("--cpus", type=int, metavar="N", help="number of CPU cores to report (default: all)")
    node.add_argument(
        "--zone",
        metavar="ZONE",
        help="failure domain, such as a rack or site; copies are spread across zones (default: this machine)",
    )
    node.add_argument(
        "--http-port",
        metavar="P",
        type=int,
        help="HTTP port for /metrics, /healthz and /readyz (default: none)",
    )
    node.add_argument(
        "--gateway",
        metavar="HOST:PORT",
        help=(
            "gateway to join, or a comma-separated list (default: 127.0.0.1:50051); if this node has a certificate, "
            "use each gateway's node port"
        ),
    )
    node.add_argument(
        "--join",
        metavar="-|FILE",
        help=(
            "join a cluster that uses certificates (only needed once). Get a join code with cloudgrpc certs invite. "
            "Use - to enter the code at a prompt or read it from standard input, or FILE to read it from a file. Don't "
            "put the code on the command line, where any local user can see it"
        ),
    )


def _parse_host(text: str) -> str:
    # Otherwise, `node node1 9001 1 500` would take the port for a host.
    if text.isdigit():
        raise argparse.ArgumentTypeError(f"{text} isn't a hostname or IP address; use ID [HOST] PORT CAPACITY_GB")
    return text


def _choose_node_host(parser: argparse.ArgumentParser, args: argparse.Namespace) -> str:
    """Return the node's listening address, which can be given as either HOST or --host."""
    hosts: set[str] = {host for host in (args.positional_host, args.host) if host is not None}
    if len(hosts) > 1:
        parser.error("HOST and --host are different; use only one of them")
    return hosts.pop() if hosts else "127.0.0.1"


def _format_shell_commands() -> str:
    """Return the shell's command names for --help, in one wrapped row for each heading."""
    rows = []
    for heading, keys in command_table.HEADINGS.items():
        names = ", ".join(name for key in keys for name in command_table.NAMES[key])
        label = f"  {heading:<22}"
        rows.append(textwrap.fill(names, width=79, initial_indent=label, subsequent_indent=" " * len(label)))
    return "\n".join(rows)


def _add_shell(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    shell = roles.add_parser(
        "shell",
        parents=[common],
        help="manage your files interactively or with single commands",
        usage="%(prog)s [OPTION ...] [COMMAND ...]",
        description=f"""Manage your files. Pass a COMMAND to run it and exit, or omit it to open an
interactive prompt.

commands:
{_format_shell_commands()}""",
        epilog="""examples:
  cloudgrpc shell upload holiday.jpg
  cloudgrpc ls                          you can leave out "shell"
  cloudgrpc shell help                  describes each command
  cloudgrpc upload --help               shows a command's options and examples
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    shell.add_argument("--gateway", metavar="HOST:PORT", help=GATEWAY_HELP)
    add_trust_flags(shell)
    shell.add_argument(
        "--key-file", metavar="FILE", help="use the access key in FILE instead of signing in (default: $CLOUDGRPC_KEY)"
    )
    shell.add_argument("words", nargs=argparse.REMAINDER, help=argparse.SUPPRESS)


def _add_pay(roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser) -> None:
    pay = roles.add_parser(
        "pay",
        parents=[common],
        help="buy storage with mobile money",
        description="""Buy storage with mobile money for the account you're signed in to in the shell.

  tiers     show the available plans and your storage
  buy       buy a plan and wait for you to confirm the payment on your phone
  renew     renew your most recent time-limited plan
  claim     submit the transaction ID for money you sent manually
  redeem    redeem a voucher
  gift      show the link and code for a gift you've paid for
  status    show a payment's status
  history   list your payments
  cancel    cancel a pending payment
  sandbox   simulate Campay on this machine to test payments without real money

Add --email WHO after a command to sign in to that account first, if needed.
""",
        epilog="""examples:
  cloudgrpc pay tiers
  cloudgrpc pay buy --tier basic --phone 237670000001
  cloudgrpc pay history --email alice@example.org
  cloudgrpc pay --gateway drive.example.org:443 --tls history
  cloudgrpc pay buy --help
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    pay.add_argument("--gateway", metavar="HOST:PORT", help=GATEWAY_HELP)
    add_trust_flags(pay)
    pay.add_argument("words", metavar="COMMAND …", nargs=argparse.REMAINDER)


def _build_sandbox_parser() -> argparse.ArgumentParser:
    sandbox = argparse.ArgumentParser(
        prog="cloudgrpc pay sandbox",
        parents=[_build_common_parser()],
        description="Simulate Campay's HTTP API on this machine. No real payments are made.",
        epilog="example: cloudgrpc pay sandbox --port 50053 --webhook http://127.0.0.1:50054/webhooks/campay",
    )
    sandbox.add_argument("--port", type=int, default=50053, metavar="P", help="port to listen on (default: 50053)")
    sandbox.add_argument(
        "--webhook",
        metavar="URL",
        type=trim,
        help="URL to call when a payment finishes (default: the gateway's [http] port)",
    )
    return sandbox


def _add_demo_cluster(
    roles: argparse._SubParsersAction[argparse.ArgumentParser], common: argparse.ArgumentParser
) -> None:
    demo = roles.add_parser(
        "demo-cluster",
        parents=[common],
        help="try CloudGrpc with a gateway and nodes on this machine",
        description=(
            "Run a gateway and storage nodes on this machine, each as a separate process. Press Ctrl-C to stop them. "
            "Stored files are kept between runs."
        ),
    )
    demo.add_argument("--nodes", type=int, default=3, metavar="N", help="number of storage nodes (default: 3)")
    demo.add_argument("--gateway-port", type=int, metavar="P", help="gateway port (default: 50051)")
    demo.add_argument(
        "--node-port",
        type=int,
        metavar="P",
        help="port for the first node; the other nodes use consecutive ports (default: 9001)",
    )
    demo.add_argument(
        "--tls", action="store_true", help="use TLS; certificates are created and nodes join automatically"
    )
    demo.add_argument(
        "--self-test",
        action="store_true",
        help="test uploads, downloads and repair with real files, then exit with code 0 or 1",
    )


def _load_config(args: argparse.Namespace, tolerated: list[str] | None = None) -> Config:
    """Load the settings and apply command-line overrides.

    Also sets `args.is_gateway_set` to whether they specify a gateway. If they don't, the shell uses the gateway from
    the last sign-in.

    `tolerated`: a list to collect settings errors in, for roles that must run regardless. If None, errors are raised.
    """
    from cloudgrpc import config
    from cloudgrpc.config import scopes

    served_folder = deployment.get_serve_folder()
    flags = _collect_setting_overrides(args, served_folder)
    path = vars(args).get("config") or (
        Path(os.environ["CLOUDGRPC_CONFIG"]) if os.environ.get("CLOUDGRPC_CONFIG") else None
    )
    # Clients read only the settings they need, as config.toml may belong to another project. None means all settings.
    scope = {MODULES["shell"]: scopes.SHELL, MODULES["admin"]: scopes.ADMIN}.get(args.module)
    given_keys: set[Key] = set()
    # Under sudo on an installed server, read the files with the service user's permissions instead of root's.
    with args.invocation.as_service():
        loaded = config.load(
            path, flags=flags, folder=served_folder, tolerated=tolerated, given=given_keys, scope=scope
        )
    args.is_gateway_set = bool(given_keys & {("gateway", "host"), ("gateway", "port")})
    return loaded


def _collect_setting_overrides(args: argparse.Namespace, served_folder: Path | None) -> dict[Key, object]:
    """Return the settings that the command line overrides, keyed by (section, name).

    `served_folder` is the data folder of `cloudgrpc serve`, or None if this command doesn't use one.
    """
    flags: dict[Key, object] = {}
    options = vars(args)
    if served_folder or args.data_dir:
        flags["data", "folder"] = str(served_folder) if served_folder else resolve_setting_path(args.data_dir)
    if options.get("log_level"):
        flags["logging", "level"] = args.log_level
    if options.get("ca"):
        flags["tls", "ca_file"] = resolve_setting_path(args.ca)
    if args.role == "gateway":
        flags |= {("gateway", key): options[key] for key in ("host", "port") if options[key] is not None}
    if args.role == "node" and "," in (args.gateway or ""):
        flags["node", "gateways"] = args.gateway
    elif args.role == "node" and args.gateway:
        # Without a colon, the whole value ends up in `port`, and is used as the host too.
        host, _, port = args.gateway.rpartition(":")
        # Clear any configured list of gateways, which would take priority over this address.
        flags |= {("gateway", "host"): host or port, ("gateway", "port"): port, ("node", "gateways"): ""}
    return flags


def _set_up_grpc(args: argparse.Namespace, config: Config) -> None:
    """Choose which messages gRPC's C core writes to stderr.

    gRPC reads these environment variables only once, when a role imports it.
    """
    if args.role not in {"gateway", "node", "demo-cluster"}:
        # The remaining roles print their own message when a connection fails.
        os.environ.setdefault("GRPC_VERBOSITY", "NONE")
    elif args.role != "demo-cluster" and ((config.data_folder / "certs").is_dir() or getattr(args, "join", None)):
        # This gateway or node uses TLS: it has certificates, or is about to get one with --join.
        # gRPC reports failed TLS handshakes only in this trace, which servers/tls_failures.py reads.
        os.environ.setdefault("GRPC_TRACE", "handshaker")


def _set_up_log(level: str) -> None:
    logging.basicConfig(
        level=level.upper(),
        stream=sys.stderr,
        format="%(asctime)s %(levelname)-7s %(message)s",
        datefmt="%H:%M:%S",
    )
    # Debug messages from these libraries can contain query values, which may be secret.
    for library in ("asyncio", "fido2", "peewee", "peewee.pool", "grpc"):
        logging.getLogger(library).setLevel(max(logging.WARNING, logging.getLogger().level))
