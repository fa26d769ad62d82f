"""Subcommands that describe this program: version, completion and man."""
