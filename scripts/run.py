"""`python3 scripts/run.py ROLE …`: sets up what is missing, then becomes the program `cloudgrpc ROLE …`.

The working folder stays the same. The program looks there for config.toml and .env, and keeps its data there.
For root, `setup` and `upgrade` first build a release.
"""

from __future__ import annotations

import io
import os
import shutil
import signal
import subprocess
import sys
from contextlib import redirect_stdout

import build
import environment


def install(words: list[str]) -> None:
    """Build a release and run it, because a service cannot run a clone."""
    environment.require_python()
    # sudo keeps a strict umask, but the services' user must be able to read what is built.
    os.umask(0o022)
    needs = ["binutils", "python3-venv", "libpython3-dev"]
    if subprocess.run(["dpkg", "--status", *needs], capture_output=True, check=False).returncode:
        environment.say(f"installing {', '.join(needs)}")
        subprocess.run(["apt-get", "-qq", "update"], check=False)
        command = ["apt-get", "-qq", "-o", "DPkg::Lock::Timeout=300", "install", *needs]
        quiet = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
        subprocess.run(command, env=quiet, stdout=subprocess.DEVNULL, check=False)
    # The build's report is meant for developers. Its progress and its errors go to stderr.
    with redirect_stdout(io.StringIO()):
        build.main(["--release", "--if-needed"])
    program = build.folder() / "cloudgrpc"
    os.execv(program, [str(program), *words])


def main(words: list[str]) -> None:
    try:
        is_installing = words[:1] in (["setup"], ["upgrade"]) and not {"-h", "--help"} & set(words)
        if sys.platform == "linux" and is_installing and shutil.which("apt-get") and not os.geteuid():
            install(words)
        environment.ensure("run")
    except KeyboardInterrupt:
        environment.say("\nstopped; the next start goes on with the set-up")
        sys.exit(130)
    python = str(environment.PYTHON)
    command = [python, "-m", "cloudgrpc", *(words or ["--help"])]
    # Windows cannot replace a process.
    if environment.IS_WINDOWS:
        # Ctrl-C is meant for the program, which receives it, too.
        signal.signal(signal.SIGINT, lambda *_: None)
        sys.exit(subprocess.call(command, env=environment.program_environment()))
    # Replace this process instead of starting a child, so that signals and the exit code are those of the program.
    os.execve(python, command, environment.program_environment())


if __name__ == "__main__":
    main(sys.argv[1:])
