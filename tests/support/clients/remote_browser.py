"""Call a `SetupEnvironment`'s server as the web app does: from the customer's machine, via the proxy."""

from __future__ import annotations

import json

from support.runs.waiting import wait_until
from support.servers.drive import PATIENCE_S
from support.servers.world import DOMAIN


class RemoteBrowser:
    """A browser with its own cookies, which are stored in the file `name` on the customer's machine."""

    def __init__(self, world, name):
        self._world = world
        self._curl = f"curl -sS --fail-with-body -b {name} -c {name} -H 'Sec-Fetch-Site: same-origin'"

    def call(self, method, **fields):
        """Call an RPC such as "AuthService/WhoAmI" and return its response. Raise AssertionError if it fails."""
        command = f"{self._curl} --json @- https://{DOMAIN}/api/{method}"
        return json.loads(self._world.customer.sh(command, json.dumps(fields)))

    def download_sha256(self, path):
        """Download this path from the site, and return the SHA-256 digest of the response body."""
        return self._world.customer.sh(f"{self._curl} -o got 'https://{DOMAIN}{path}'; sha256sum got").split()[0]

    def sign_in(self, email):
        """Sign in with a code sent by email."""
        earlier_count = len(self._code_emails(email))
        self.call("AuthService/SendOTP", email=email)
        emails = wait_until(lambda: self._code_emails(email)[earlier_count:], seconds=PATIENCE_S)
        token = self.call("AuthService/VerifyOTP", email=email, otp=emails[0].code)["verificationToken"]
        self.call("AuthService/Login", email=email, verificationToken=token)

    def _code_emails(self, email):
        emails = [mail for mail in self._world.mail.received if mail.recipients == [email]]
        return [mail for mail in emails if str(mail.message["Subject"])[:6].isdigit()]
