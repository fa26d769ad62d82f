"""Set up the environment and run the benchmarks in scripts/bench. See `python3 scripts/bench.py --help`."""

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

    # This imports the bench package, because Python prefers a package to a module with the same name.
    from bench.main import run

    sys.exit(run(sys.argv[1:]))
