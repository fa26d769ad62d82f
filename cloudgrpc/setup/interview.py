"""Ask for a drive's settings, and try each answer at once."""

from __future__ import annotations

import getpass
import re
import socket
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import msgspec

from cloudgrpc.config.settings import is_this_machine
from cloudgrpc.core.accounts.site import EXAMPLE_TIERS
from cloudgrpc.core.database import database_url
from cloudgrpc.doctor import checks_database, checks_integrations
from cloudgrpc.doctor.checks_ports import holder
from cloudgrpc.doctor.findings import CheckStatus
from cloudgrpc.errors import CloudError, SetupFailed
from cloudgrpc.integrations.mail import fault_of
from cloudgrpc.meta.db import SQLITE_FILE
from cloudgrpc.setup.service_user import HOME, USER
from cloudgrpc.terminal import render, terminal
from cloudgrpc.text import text_files

if TYPE_CHECKING:
    import argparse
    from collections.abc import Iterable
    from pathlib import Path

    from cloudgrpc.config import Config
    from cloudgrpc.doctor.findings import Finding
    from cloudgrpc.setup.settings_file import SettingsFile

HOST_NAME = re.compile(r"(?a)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z][a-z0-9-]{1,62}")
LIVE_CAMPAY = "https://www.campay.net/api"
LOCAL, LOCAL_SOCKET = "local", "/run/postgresql"
NONE = "-"  # the answer that takes a value away, because Enter keeps it


class Interview:
    """Fills `settings` from flags and answers. `is_asking`: there is a person, who can also correct an answer."""

    def __init__(self, args: argparse.Namespace, settings: SettingsFile, *, is_asking: bool) -> None:
        self._flags = dict(vars(args))
        self._settings = settings
        self._is_asking = is_asking
        self._before = self._current()

    def run(self) -> None:
        """Raises: SetupFailed, and the errors of wrong settings."""
        for topic in (self._domain, self._operator, self._mail, self._campay, self._database):
            while True:
                try:
                    topic()
                    break
                except CloudError as error:
                    if not self._is_asking:
                        raise
                    print(render.printable(str(error)), flush=True)

    def _domain(self) -> None:
        earlier = urlsplit(self._current().web.public_url).hostname or ""
        typed = self._answer("domain", "Host name of the drive, such as drive.example.org", earlier)
        domain = typed.lower().removeprefix("https://").rstrip("/.")
        if not HOST_NAME.fullmatch(domain):
            raise SetupFailed(reason="--domain must be a host name in ASCII, such as drive.example.org")
        try:
            addresses = sorted({str(found[4][0]) for found in socket.getaddrinfo(domain, 443)})
        except OSError:
            raise SetupFailed(
                reason=f"{domain} has no address yet; point it to this server at your registrar"
            ) from None
        print(f"{domain} points to {', '.join(addresses)}, which must be this server.")
        self._settings.put("web", public_url=f"https://{domain}")

    def _operator(self) -> None:
        config = self._current()
        if name := self._answer("name", "Name of the drive on its pages", config.site.name or "CloudGrpc"):
            self._settings.put("site", name=name)
            if config.mail.sender_name == (config.site.name or "CloudGrpc"):
                self._settings.put("mail", sender_name=name)
        first, *others = config.alerts.emails or [""]
        self._settings.put("alerts", emails=[self._answer("email", "Your e-mail address, for alerts", first), *others])
        self._check("[site]", "[alerts]", "[mail] sender_name")

    def _mail(self) -> None:
        mail = self._current().mail
        server = self._answer("mail_server", "Mail server", f"{mail.host}:{mail.port}")
        if not (parts := re.fullmatch(r"([\w.-]+)(?::([0-9]{1,5}))?", server)):
            raise SetupFailed(reason="--mail-server must be HOST:PORT, such as smtp.gmail.com:465")
        host, port = parts[1], int(parts[2] or 465)
        if (host, port) != (mail.host, mail.port):
            security = "ssl" if port == 465 else "none" if port == 25 and is_this_machine(host) else "starttls"
            self._settings.put("mail", host=host, port=port, security=security)
        user = self._answer("mail_user", f"User on {host} ({NONE} for a relay without one)", mail.user)
        self._settings.put("mail", user=user)
        if user:
            self._secret("mail", "password", "Password (at Gmail: an app password)")
        if "@" not in user or self._flags["mail_sender"]:
            self._settings.put("mail", sender=self._answer("mail_sender", "Sender address", mail.sender))
        config = self._check("[mail]")
        if not config.mail.is_on:
            raise SetupFailed(reason="people sign in by mail, so it needs --mail-user, or a relay and --mail-sender")
        is_new = (config.mail, config.alerts.emails) != (self._before.mail, self._before.alerts.emails)
        if fault := fault_of(config.mail, config.alerts.emails[0] if is_new else ""):
            raise SetupFailed(reason=f"no mail could be sent: {fault}")
        if is_new:
            print(f"A test mail went to {config.alerts.emails[0]}. If it is in the spam folder, so will the codes be.")

    def _campay(self) -> None:
        earlier = self._current().campay.username
        user = self._answer("campay_user", f"User name of your Campay app ({NONE} to sell nothing)", earlier)
        if user or earlier:
            self._settings.put("campay", username=user)
        if user:
            self._settings.put_missing("campay", base_url=LIVE_CAMPAY)
            self._secret("campay", "password", "Its password")
            self._secret("campay", "webhook_key", "Its webhook key")
            _judge(checks_integrations.look_at_campay(self._check("[campay]")))
        if not self._settings.has("payments", "tiers") and (self._flags["photo_prices"] or (user and not earlier)):
            question = "Also sell 10, 50 and 200 GB by month and year, at example prices that you can change (yes, no)"
            if self._answer("photo_prices", question, "no").lower() in terminal.YES:
                tiers = [*self._current().payments.tiers, *EXAMPLE_TIERS]
                self._settings.put("payments", tiers=msgspec.to_builtins(tiers))

    def _database(self) -> None:
        has_data = (HOME / "cloudgrpc-data" / SQLITE_FILE).exists()
        if self._flags["postgres"] is None and (has_data or self._before.database.host):
            return
        question = f"PostgreSQL: {LOCAL}, or its URL ({NONE} for the built-in database, enough for one server)"
        if not (answer := self._answer("postgres", question, "")):
            self._settings.put("database", **({"host": ""} if self._settings.has("database", "host") else {}))
        elif answer == LOCAL:
            self._settings.put("database", host=LOCAL_SOCKET, name=USER, user=USER)
        else:
            url = database_url.parse(answer, "--postgres")
            given = {"user": url.user, "password": url.password, "sslmode": url.sslmode}
            given = {key: value for key, value in given.items() if value}
            self._settings.put("database", host=url.host, port=url.port, name=url.name, **given)
        now, before = self._current().database, self._before.database
        if (
            (has_data or before.host)
            and not self._flags["recover"]
            and (now.host, now.name) != (before.host, before.name)
        ):
            raise SetupFailed(reason="this drive has a database; move it with: cloudgrpc admin migrate-database")
        if answer not in {"", LOCAL}:
            _judge(checks_database.look(self._check("[database]")))

    def _answer(self, flag: str, question: str, default: str) -> str:
        """Return the flag's value the first time, and else ask."""
        answer = self._flags[flag]
        if answer is None and self._is_asking:
            try:
                answer = terminal.AtStdin().ask(f"{question}{f' [{default}]' if default else ''}: ") or None
            except EOFError:
                raise KeyboardInterrupt from None
        self._flags[flag] = None
        return default if answer is None else "" if answer == NONE else str(answer).strip()

    def _secret(self, section: str, key: str, question: str) -> None:
        flag, is_set = f"{section}_{key}_file", bool(getattr(getattr(self._current(), section), key))
        file: Path | None = self._flags[flag]
        self._flags[flag] = None
        if file:
            secret = text_files.decode_leniently(file.read_bytes())
        else:
            secret = getpass.getpass(f"{question}{' [unchanged]' if is_set else ''}: ") if self._is_asking else ""
        if secret.strip():
            self._settings.put(section, **{key: secret.strip()})

    def _current(self) -> Config:
        return self._settings.load([])

    def _check(self, *topics: str) -> Config:
        """Return the settings, unless those of these topics are wrong. Raises: SetupFailed."""
        faults: list[str] = []
        config = self._settings.load(faults)
        if ours := [fault[fault.index(topic) :] for fault in faults for topic in topics if topic in fault]:
            raise SetupFailed(reason="; ".join(ours))
        return config


def check_ports() -> None:
    """Check that the proxy can have its ports. Raises: SetupFailed."""
    for port in (80, 443):
        if (program := holder(port)) and not program.startswith("caddy "):
            raise SetupFailed(reason=f"{program} uses port {port}; stop it, or follow the manual's Deployment by hand")


def _judge(findings: Iterable[Finding]) -> None:
    for number, finding in enumerate(findings):
        if finding.status is CheckStatus.WRONG:
            raise SetupFailed(reason=finding.words.rstrip("."))
        if not number:
            print(render.printable(f"{finding.words}."))
