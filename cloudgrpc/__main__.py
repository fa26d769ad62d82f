"""Entry point for `python -m cloudgrpc SUBCOMMAND ...`.

The program also starts its own child processes this way.
"""

import signal

# Ctrl-C during the imports below must exit without a traceback. common/system/executable.py restores Python's handler.
if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
    signal.signal(signal.SIGINT, signal.SIG_DFL)

from cloudgrpc.cli import main

if __name__ == "__main__":
    main()
