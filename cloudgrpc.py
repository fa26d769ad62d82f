"""Launcher: `python3 cloudgrpc.py ROLE ...` is equivalent to the installed `cloudgrpc` command."""

from cloudgrpc.cli import main

if __name__ == "__main__":
    main()
