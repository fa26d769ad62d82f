"""Add CloudGrpc's global options to a Caddyfile, preserving everything the admin has written in it.

Some Caddy options can only be set globally, so they can't go in CloudGrpc's own site file.
"""

from __future__ import annotations

import re
from pathlib import Path

# This drop-in makes systemd restart Caddy after a crash.
RESTART_FILE = Path("/etc/systemd/system/caddy.service.d/cloudgrpc.conf")
RESTART_DROP_IN = "[Unit]\nStartLimitIntervalSec=0\n\n[Service]\nRestart=always\nRestartSec=5\n"

# Each option's opening words, mapped to the rest of its text. Options already in the Caddyfile are left unchanged.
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

# The global options block is a bare "{" preceded only by blank lines and comments. This matches up to the end of that
# brace's line.
GLOBAL_BLOCK_OPENING = re.compile(r"(?:\s|#.*+)*+\{(?=\s).*\n")

# The block that Debian's package uses to serve a welcome page on port 80. Only its comments may differ.
WELCOME_PAGE = re.compile(r"(?m)^:80 \{(?:\s|#.*+)*+root \* /usr/share/caddy(?:\s|#.*+)*+file_server(?:\s|#.*+)*+\}\n?")


def without_welcome_page(text: str) -> str:
    """Remove the welcome page, leaving port 80 to CloudGrpc or to the program that's already using it."""
    return WELCOME_PAGE.sub("", text)


def with_options(text: str) -> str:
    """Return the Caddyfile with `OPTIONS` added to its global options block, which must come first."""
    missing = "".join(f"\t{name} {body}\n" for name, body in OPTIONS.items() if not _has_option(text, name))
    if not missing:
        return text
    opening = GLOBAL_BLOCK_OPENING.match(text)
    if opening is None:
        return "{\n" + missing + "}\n" + text
    return text[: opening.end()] + missing + text[opening.end() :]


def _has_option(text: str, name: str) -> bool:
    return re.search(rf"^\s*{name}\s", text, re.MULTILINE) is not None
