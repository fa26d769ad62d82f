"""`python3 scripts/bench.py`: sets everything up, then runs the benchmarks of scripts/bench. See its --help."""

import os
import sys
from pathlib import Path

import environment

if __name__ == "__main__":
    if Path(sys.prefix).resolve() != environment.VENV.resolve():
        environment.ensure("dev")
        python = str(environment.PYTHON)
        os.execve(python, [python, __file__, *sys.argv[1:]], environment.tool_environment())
    sys.path.insert(0, str(environment.ROOT))

    # Python prefers the folder bench to this file of the same name.
    from bench.main import run

    sys.exit(run(sys.argv[1:]))
