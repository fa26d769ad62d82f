"""Set what Caddy takes only for a whole machine, and keep all else that an operator wrote in its Caddyfile."""

from __future__ import annotations

import re
from pathlib import Path

RESTART_FILE = Path("/etc/systemd/system/caddy.service.d/cloudgrpc.conf")
RESTART = "[Unit]\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=5\n"
# By the words that begin each. One that the Caddyfile has already stays as it is.
OPTIONS = {
    "servers": """{
		# HTTP/3 takes five times the CPU.
		protocols h1 h2
		timeouts {
			read_header 30s
		}
	}""",
    "log cloudgrpc": """{
		# A download that breaks off is logged, and the address of a public link is a secret.
		include http.handlers.reverse_proxy
		format filter {
			wrap json
			fields {
				request delete
			}
		}
	}""",
}


def with_options(text: str) -> str:
    """Return a Caddyfile with `OPTIONS` in its block of global options, which must come first."""
    missing = "".join(
        f"\t{name} {body}\n" for name, body in OPTIONS.items() if not re.search(rf"(?m)^\s*{name}\s", text)
    )
    if block := re.match(r"(?:\s|#.*+)*+\{(?=\s).*\n", text):
        return block[0] + missing + text[block.end() :]
    return f"{{\n{missing}}}\n{text}" if missing else text
