"""Subcommands that run servers, such as gateway and node. Each one creates, starts and stops its components."""
