"""Subcommands that describe this program: version, config, completion and man."""
