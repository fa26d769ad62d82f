"""`keys add` gives out working S3 credentials, but never where a script would capture or log them by accident."""

import json
import re

from botocore.credentials import Credentials

from support.clients.s3_client import connect
from support.clients.shell_user import ShellUser
from support.processes.program import HOST


def test_s3_secret_is_only_shown_in_json_or_at_a_terminal(user, tmp_path):
    shell = ShellUser(user.cluster, tmp_path)
    shell.use_session(user)
    assert not re.search(r"\b[0-9a-f]{40}\b", shell.run_in_process("keys", "add", "script"))

    added = json.loads(shell.run_in_process("keys", "add", "json", "--json"))
    terminal = shell.terminal("keys", "add", "terminal")
    terminal.expect(r"Access key ID +(\w+)\s+Secret access key +(\w{40})")
    shown = terminal.match.groups()
    assert terminal.wait_for_exit() == 0

    for key_id, secret in (shown, (added["s3_access_key_id"], added["s3_secret_access_key"])):
        api = connect(f"http://{HOST}:{user.cluster.settings['web_port']}", Credentials(key_id, secret))
        assert api.list_buckets()["Owner"]["DisplayName"] == user.email
        assert secret not in shell.run_in_process("keys", "--json")
