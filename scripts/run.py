"""`python3 scripts/run.py ROLE …`: sets up what is missing, then becomes the program `cloudgrpc ROLE …`.

The working folder stays the same. The program looks there for config.toml and .env, and keeps its data there.
"""

from __future__ import annotations

import os
import signal
import subprocess
import sys

import environment


def main(words: list[str]) -> None:
    try:
        environment.ensure("run")
    except KeyboardInterrupt:
        environment.say("\nstopped; the next start goes on with the set-up")
        sys.exit(130)
    python = str(environment.PYTHON)
    command = [python, "-m", "cloudgrpc", *(words or ["--help"])]
    if environment.IS_WINDOWS:  # it cannot replace a process
        signal.signal(signal.SIGINT, lambda *_: None)  # Ctrl-C is for the program, which gets it, too
        sys.exit(subprocess.call(command, env=environment.program_environment()))
    # Replace this process instead of starting a child, so that signals and the exit code are those of the program.
    os.execve(python, command, environment.program_environment())


if __name__ == "__main__":
    main(sys.argv[1:])
