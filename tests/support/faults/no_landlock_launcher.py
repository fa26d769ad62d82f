"""Run the program as on a kernel without Landlock, where its system call doesn't exist."""

from cloudgrpc import cli
from cloudgrpc.gateway.decoder import confinement

confinement._CREATE_RULESET = -1

if __name__ == "__main__":
    cli.main()
