"""Define the flags of `cloudgrpc setup`, without importing its steps."""

from __future__ import annotations

import argparse
from pathlib import Path

from cloudgrpc.base.text import numbers
from cloudgrpc.base.text.invisible_characters import trim
from cloudgrpc.client.admin.flags import add_move_flags
from cloudgrpc.client.terminal.flags import add_ask_nothing
from cloudgrpc.common import language
from cloudgrpc.common.language import tr

# The value of --recover when no recovery kit is given.
OWN_DISKS = Path("/mnt")


def add_setup(roles: argparse._SubParsersAction[argparse.ArgumentParser], _common: argparse.ArgumentParser) -> None:
    setup = roles.add_parser(
        "setup",
        help=tr("set up a server or a storage node on Debian or Ubuntu"),
        description=tr("""Set up CloudGrpc on this Debian or Ubuntu server, including the system user,
settings, secrets, services and a trusted certificate. Run this command as root.
Setup asks for anything you don't pass as a flag, tests each answer, and shows
what it will change. If you run setup again, it only applies what has changed,
and never replaces a secret.
"""),
        epilog=tr("examples:")
        + """
  cloudgrpc setup
  cloudgrpc setup --email you@example.org --yes
  cloudgrpc setup node --folder /mnt/disk
  cloudgrpc setup --recover
""",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    setup.add_argument("part", nargs="?", choices=["node"], help=tr("set up a storage node instead"))
    add_ask_nothing(setup)
    setup.add_argument(
        "--dry-run", action="store_true", help=tr("test your answers and show the changes without applying them")
    )
    setup.add_argument(
        "--set",
        action="append",
        default=[],
        metavar="SECTION.KEY=VALUE",
        help=tr("set any other setting; can be repeated"),
    )
    drive = setup.add_argument_group(tr("server options"))
    drive.add_argument(
        "--sells",
        choices=["yes", "no"],
        help=tr("whether to sell storage (default: keep the current setting, or no for a new server)"),
    )
    drive.add_argument(
        "--domain",
        metavar="HOST",
        help=tr(
            'hostname that points to this server, or its home network address; pass "home" to detect the home '
            "network address automatically"
        ),
    )
    drive.add_argument(
        "--tunnel", choices=["yes", "no"], help=tr("whether your tunnel or VPN serves --domain over HTTPS")
    )
    drive.add_argument(
        "--address-for-boxes",
        metavar="HOST",
        help=tr("address that remote nodes in other homes use to reach this machine, if it has no public domain"),
    )
    drive.add_argument(
        "--disks", metavar="DIR,…|all|-", help=tr("create a storage node on each of these disks; / is the system disk")
    )
    drive.add_argument(
        "--export-to",
        metavar="DIR|-",
        help=tr("copy all files, unencrypted, to this folder on another disk every night"),
    )
    drive.add_argument("--name", metavar="TEXT", help=tr("site name shown in the web app and in emails"))
    drive.add_argument(
        "--country", metavar="COUNTRY", help=tr("country you sell in, such as KE or Kenya (default: Cameroon)")
    )
    drive.add_argument(
        "--currency", metavar="CODE", help=tr("currency for your prices, such as KES (default: the country's currency)")
    )
    drive.add_argument(
        "--time-zone",
        metavar="ZONE",
        help=tr(
            "time zone, such as Africa/Nairobi (default: your country's time zone, or this machine's if you don't "
            "sell storage)"
        ),
    )
    drive.add_argument(
        "--email",
        metavar="ADDRESS",
        help=tr(
            "your email address, for alerts; also used to create your account on a new server that doesn't sell storage"
        ),
    )
    drive.add_argument("--mail-server", metavar="HOST:PORT", help=tr("SMTP server, such as smtp.gmail.com:465"))
    drive.add_argument("--mail-user", metavar="USER", help=tr("SMTP username; leave empty for a relay"))
    drive.add_argument(
        "--mail-password-file", metavar="FILE", type=Path, help=tr("file containing the password for --mail-user")
    )
    drive.add_argument(
        "--mail-sender", metavar="ADDRESS", help=tr("sender address for emails (default: the SMTP username)")
    )
    drive.add_argument(
        "--mails-per-day",
        metavar="N",
        help=tr("maximum emails per day; set it slightly below your email provider's limit"),
    )
    drive.add_argument(
        "--webhook-url",
        metavar="URL",
        help=tr("ntfy, Telegram or Slack webhook, so you get alerts even if email fails"),
    )
    drive.add_argument(
        "--ping-url", metavar="URL", help=tr("external monitoring service that alerts you if the server goes down")
    )
    drive.add_argument(
        "--campay-user", metavar="USER", help=tr("username of your live Campay app, for selling storage")
    )
    drive.add_argument(
        "--campay-password-file", metavar="FILE", type=Path, help=tr("file containing the Campay app's password")
    )
    drive.add_argument(
        "--campay-webhook-key-file", metavar="FILE", type=Path, help=tr("file containing the Campay app's webhook key")
    )
    drive.add_argument("--photo-prices", choices=["yes", "no"], help=tr("add example monthly and yearly plans"))
    drive.add_argument(
        "--server-countries",
        metavar="TEXT",
        help=tr(
            "countries where your servers are located; publishes terms from a template, and requires --seller-name, "
            "--seller-address and --contact-email"
        ),
    )
    drive.add_argument("--seller-name", metavar="NAME", help=tr("your legal name"))
    drive.add_argument("--seller-address", metavar="TEXT", help=tr("your postal address"))
    drive.add_argument("--contact-email", metavar="ADDRESS", help=tr("contact email address for customers"))
    drive.add_argument(
        "--postgres",
        metavar="local|URL",
        help=tr("install PostgreSQL on this machine, or use the database at this URL"),
    )
    drive.add_argument(
        "--acme-url",
        metavar="URL",
        type=trim,
        help=tr("certificate authority's ACME directory URL (default: Let's Encrypt)"),
    )
    drive.add_argument(
        "--recover",
        metavar="KIT",
        nargs="?",
        const=OWN_DISKS,
        type=Path,
        help=tr(
            "recover a lost, damaged or outdated server from its disks, or using KIT (a recovery kit or "
            "recovery.sealed file)"
        ),
    )
    drive.add_argument(
        "--moved",
        metavar="BACKUP",
        help=tr("with --recover: take over from the old server using the backup made by `move`"),
    )
    drive.add_argument(
        "--lost", metavar="NODE,…", help=tr("with --recover: continue without these permanently lost nodes")
    )
    node = setup.add_argument_group(tr("node options"))
    node.add_argument(
        "--join",
        metavar="-|FILE",
        help=tr("read the join code (created by `certs invite`) from standard input or FILE"),
    )
    node.add_argument(
        "--upgrades",
        choices=["yes", "no"],
        help=tr(
            "allow the server to upgrade this machine's nodes (default: keep the current setting, or yes on first "
            "setup)"
        ),
    )
    node.add_argument(
        "--folder", metavar="DIR", type=Path, help=tr("disk to store chunks on (default: the system disk)")
    )
    node.add_argument(
        "--capacity",
        metavar="GB",
        type=numbers.parse_decimal,
        help=tr("maximum storage to use (default: 90 percent of the free space)"),
    )
    language.add_flag(setup)
    _add_upgrade_and_uninstall(roles)


def _add_upgrade_and_uninstall(roles: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `upgrade` and `uninstall`, the commands for a machine that `setup` has already set up."""
    upgrade = roles.add_parser(
        "upgrade",
        help=tr("upgrade this machine's services to a new release"),
        description=tr(
            "Back up the server, switch every service on this machine to the chosen release, and check that "
            "everything works. If the check fails, the upgrade is rolled back automatically. Run this command as root."
        ),
    )
    choice = upgrade.add_mutually_exclusive_group()
    choice.add_argument(
        "release",
        metavar="RELEASE",
        nargs="?",
        type=Path,
        help=tr("the release's .tar.gz or wheel file (default: this copy of CloudGrpc)"),
    )
    choice.add_argument(
        "--back",
        action="store_true",
        help=tr("go back to the previous release, unless the upgrade migrated the database"),
    )
    # Internal flags: cloudgrpc-upgrade.service passes the first, and `setup` passes the second.
    choice.add_argument("--resume", action="store_true", help=argparse.SUPPRESS)
    upgrade.add_argument("--revive-gateway", action="store_true", help=argparse.SUPPRESS)
    uninstall = roles.add_parser(
        "uninstall",
        help=tr("remove CloudGrpc and its services, but keep all data"),
        description=tr(
            "Remove CloudGrpc and its services from this machine. Your files, database, secrets and settings are "
            "kept, and you can run setup to use them again. Run this command as root."
        ),
    )
    for parser in (upgrade, uninstall):
        add_ask_nothing(parser)
        parser.add_argument("--dry-run", action="store_true", help=tr("show the changes without applying them"))
        language.add_flag(parser)


def add_move(roles: argparse._SubParsersAction[argparse.ArgumentParser], _common: argparse.ArgumentParser) -> None:
    description = tr(
        "Make the server read-only, save a final backup to the nodes, and show the steps for moving to a new server. "
        "Run this command as root."
    )
    move = roles.add_parser("move", help=tr("move this installation to a new server"), description=description)
    add_move_flags(move)
    language.add_flag(move)
