"""The shell's commands and their argument parsers, one module per group of commands."""
