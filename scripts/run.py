"""Set up anything that's missing, then run `cloudgrpc ROLE ...`. Usage: `python3 scripts/run.py ROLE ...`.

The working directory doesn't change: CloudGrpc looks for config.toml and .env there, and stores its data there. When
run as root, `setup` and `upgrade` build a release first.
"""

from __future__ import annotations

import importlib.util
import io
import os
import shutil
import signal
import subprocess
import sys
from contextlib import redirect_stdout, suppress

import build
import environment
import static_python


def install(words: list[str]) -> None:
    """Build a release and run it, because a service can't run from a git clone."""
    environment.require_python()
    # sudo preserves a strict umask, but the service user must be able to read the build.
    os.umask(0o022)
    packages = ["binutils"]
    if static_python.is_needed():
        packages += ["gcc", "libc6-dev"]
    if not importlib.util.find_spec("ensurepip"):
        packages.append("python{}.{}-venv".format(*sys.version_info))
    if subprocess.run(["dpkg", "--status", *packages], capture_output=True, check=False).returncode:
        environment.say(f"Installing {', '.join(packages)}...")
        subprocess.run(["apt-get", "-qq", "update"], check=False)
        command = ["apt-get", "-qq", "-o", "DPkg::Lock::Timeout=300", "install", "--no-install-recommends", *packages]
        env = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
        subprocess.run(command, env=env, stdout=subprocess.DEVNULL, check=False)
    # `pip install .` also writes to this folder, so it must belong to the clone's owner.
    clone = environment.ROOT.stat()
    with suppress(OSError):
        build.BUILD.mkdir()
        shutil.chown(build.BUILD, clone.st_uid, clone.st_gid)
    # Hide the build summary, which is meant for developers. Progress and errors still go to stderr.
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
        environment.say("\nSetup was interrupted. Run the command again to finish it.")
        sys.exit(130)
    python = str(environment.PYTHON)
    command = [python, "-m", "cloudgrpc", *(words or ["--help"])]
    # Windows can't replace the current process with exec.
    if environment.IS_WINDOWS:
        # Ignore Ctrl-C here. The child process receives it too, and handles it.
        signal.signal(signal.SIGINT, lambda *_: None)
        sys.exit(subprocess.call(command, env=environment.program_environment()))
    # Replace this process instead of starting a child, so that CloudGrpc gets signals directly and sets the exit code.
    os.execve(python, command, environment.program_environment())


if __name__ == "__main__":
    main(sys.argv[1:])
