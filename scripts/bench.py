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
    from bench.main import run  # the folder comes before this file of the same name

    sys.exit(run(sys.argv[1:]))
