"""Report a process's imports and CPU time at exit. Any Python process with this folder on its path loads this module.

The report is written to <process id>.json in the folder $IMPORTS_TOLD. It contains the command-line arguments, the
imported packages outside the standard library, and the process's CPU time in seconds.
"""

import atexit
import json
import os
import sys
import time
from pathlib import Path


def _write_report() -> None:
    packages = sorted({name.partition(".")[0] for name in sys.modules} - sys.stdlib_module_names)
    report = {"words": sys.orig_argv, "packages": packages, "cpu_s": time.process_time()}
    path = Path(os.environ["IMPORTS_TOLD"]) / str(os.getpid())
    path.write_text(json.dumps(report), encoding="utf-8")
    path.replace(path.with_suffix(".json"))  # atomic, so readers never see a partial file


if "IMPORTS_TOLD" in os.environ:
    atexit.register(_write_report)
