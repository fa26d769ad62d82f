"""Define the flags of `cloudgrpc setup`, without importing its steps."""

from __future__ import annotations

import argparse
from pathlib import Path

from cloudgrpc.admin.flags import add_move_flags
from cloudgrpc.terminal import language
from cloudgrpc.terminal.flags import add_ask_nothing
from cloudgrpc.terminal.language import tr
from cloudgrpc.text import numbers

# --recover has this value if it names no kit.
OWN_DISKS = Path("/mnt")


def add_setup(roles: argparse._SubParsersAction[argparse.ArgumentParser], _common: argparse.ArgumentParser) -> None:
    setup = roles.add_parser(
        "setup",
        help=tr("set up a drive or a storage node on this Debian or Ubuntu machine"),
        description=tr("""Set up a drive on this Debian or Ubuntu server, as root: user, settings,
secrets, services, and a trusted certificate. It asks for what no flag gives,
tries each answer, and shows what it will change. Running it again changes only
what differs, and never replaces a secret.
"""),
        epilog=tr("examples:")
        + """
  cloudgrpc setup
  cloudgrpc setup --sells no --email you@example.org --yes
  cloudgrpc setup node --folder /mnt/disk
  cloudgrpc setup --recover
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    setup.add_argument("part", nargs="?", choices=["node"], help=tr("set up a storage node instead"))
    add_ask_nothing(setup)
    setup.add_argument("--dry-run", action="store_true", help=tr("try the answers and show the changes, but make none"))
    setup.add_argument(
        "--set", action="append", default=[], metavar="SECTION.KEY=VALUE", help=tr("any other setting; may be repeated")
    )
    drive = setup.add_argument_group(tr("a drive"))
    drive.add_argument(
        "--sells",
        choices=["yes", "no"],
        help=tr(
            "whether the drive sells storage (default: as before; for a new drive,"
            " no at the question and yes with --yes)"
        ),
    )
    drive.add_argument(
        "--domain",
        metavar="HOST",
        help=tr("host name that points to this server, or its address on the home network; type home to detect that"),
    )
    drive.add_argument(
        "--tunnel", choices=["yes", "no"], help=tr("whether your tunnel or VPN serves --domain by HTTPS")
    )
    drive.add_argument(
        "--address-for-boxes",
        metavar="HOST",
        help=tr("without a public name: where boxes in other homes reach this machine"),
    )
    drive.add_argument("--disks", metavar="DIR,…|all|-", help=tr("give these disks a node; / is the system's disk"))
    drive.add_argument(
        "--export-to",
        metavar="DIR|-",
        help=tr("copy all files to this folder of another disk every night, unencrypted"),
    )
    drive.add_argument("--name", metavar="TEXT", help=tr("name of the drive on its pages and mails"))
    drive.add_argument(
        "--country", metavar="COUNTRY", help=tr("where you sell, such as KE or Kenya (default: Cameroon)")
    )
    drive.add_argument(
        "--currency", metavar="CODE", help=tr("currency of your prices, such as KES (default: the country's)")
    )
    drive.add_argument(
        "--time-zone",
        metavar="ZONE",
        help=tr("time zone, such as Africa/Nairobi (default: the country's, or this machine's if you sell nothing)"),
    )
    drive.add_argument(
        "--email",
        metavar="ADDRESS",
        help=tr("your e-mail address, for alerts; a new drive that does not sell also creates your account"),
    )
    drive.add_argument("--mail-server", metavar="HOST:PORT", help=tr("SMTP server, such as smtp.gmail.com:465"))
    drive.add_argument("--mail-user", metavar="USER", help=tr("user on the mail server; empty for a relay"))
    drive.add_argument(
        "--mail-password-file", metavar="FILE", type=Path, help=tr("file with the password of --mail-user")
    )
    drive.add_argument("--mail-sender", metavar="ADDRESS", help=tr("sender of the mails (default: the user)"))
    drive.add_argument("--mails-per-day", metavar="N", help=tr("a little below the daily limit of the mail service"))
    drive.add_argument(
        "--webhook-url", metavar="URL", help=tr("ntfy, Telegram or Slack, for alerts also when mail fails")
    )
    drive.add_argument("--ping-url", metavar="URL", help=tr("outside watcher that tells you when the server is dead"))
    drive.add_argument(
        "--campay-user", metavar="USER", help=tr("user name of your live app at Campay, to sell storage")
    )
    drive.add_argument("--campay-password-file", metavar="FILE", type=Path, help=tr("file with the app's password"))
    drive.add_argument(
        "--campay-webhook-key-file", metavar="FILE", type=Path, help=tr("file with the app's webhook key")
    )
    drive.add_argument("--photo-prices", choices=["yes", "no"], help=tr("add an example of tiers by month and year"))
    drive.add_argument(
        "--server-countries",
        metavar="TEXT",
        help=tr(
            "countries of your servers; publishes template terms, which also need --seller-name,"
            " --seller-address and --contact-email"
        ),
    )
    drive.add_argument("--seller-name", metavar="NAME", help=tr("your legal name"))
    drive.add_argument("--seller-address", metavar="TEXT", help=tr("your postal address"))
    drive.add_argument("--contact-email", metavar="ADDRESS", help=tr("where customers reach you"))
    drive.add_argument(
        "--postgres", metavar="local|URL", help=tr("install PostgreSQL here, or use the one at this URL")
    )
    drive.add_argument(
        "--acme-url", metavar="URL", help=tr("directory of the certificate authority (default: Let's Encrypt)")
    )
    drive.add_argument(
        "--recover",
        metavar="KIT",
        nargs="?",
        const=OWN_DISKS,
        type=Path,
        help=tr("bring a lost drive back from its disks and its recovery code, or from this kit or recovery.sealed"),
    )
    drive.add_argument(
        "--moved", metavar="BACKUP", help=tr("with --recover: take over from the backup of cloudgrpc move")
    )
    drive.add_argument(
        "--lost", metavar="NODE,…", help=tr("with --recover: continue without these nodes, which are lost for good")
    )
    node = setup.add_argument_group(tr("a node"))
    node.add_argument(
        "--join", metavar="-|FILE", help=tr("the code of cloudgrpc certs invite: from standard input or FILE")
    )
    node.add_argument(
        "--upgrades",
        choices=["yes", "no"],
        help=tr("let the server upgrade this machine's nodes (default: as before, and at first yes)"),
    )
    node.add_argument("--folder", metavar="DIR", type=Path, help=tr("disk for the chunks (default: the system's)"))
    node.add_argument(
        "--capacity",
        metavar="GB",
        type=numbers.decimal,
        help=tr("most storage to use (default: nine tenths of what is free)"),
    )
    language.add_flag(setup)
    _add_later_commands(roles)


def _add_later_commands(roles: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `upgrade` and `uninstall`, the commands for a machine that `setup` has already set up."""
    upgrade = roles.add_parser(
        "upgrade",
        help=tr("bring this machine's services to a new release, or go back"),
        description=tr(
            "Back the drive up, switch every service of this machine to a release, and check that it serves."
            " If it does not, go back automatically. Run it as root."
        ),
    )
    choice = upgrade.add_mutually_exclusive_group()
    choice.add_argument(
        "release",
        metavar="RELEASE",
        nargs="?",
        type=Path,
        help=tr("the release's .tar.gz or wheel (default: this program)"),
    )
    choice.add_argument(
        "--back", action="store_true", help=tr("return to the earlier release; shows what would be lost")
    )
    # Only the program itself passes these two: the first from cloudgrpc-upgrade.service, the second from `setup`.
    choice.add_argument("--resume", action="store_true", help=argparse.SUPPRESS)
    upgrade.add_argument("--revive-gateway", action="store_true", help=argparse.SUPPRESS)
    uninstall = roles.add_parser(
        "uninstall",
        help=tr("remove the services and the program, and keep all data"),
        description=tr(
            "Remove this machine's services and the program, as root. Files, database, secrets and settings"
            " stay, and setup brings them back into service."
        ),
    )
    for parser in (upgrade, uninstall):
        add_ask_nothing(parser)
        parser.add_argument("--dry-run", action="store_true", help=tr("show the changes, but make none"))
        language.add_flag(parser)


def add_move(roles: argparse._SubParsersAction[argparse.ArgumentParser], _common: argparse.ArgumentParser) -> None:
    words = tr(
        "Stop all changes, make a last backup on the nodes, and say how a new server takes over. Run it as root."
    )
    move = roles.add_parser("move", help=tr("move this server's drive to a new server"), description=words)
    add_move_flags(move)
    language.add_flag(move)
