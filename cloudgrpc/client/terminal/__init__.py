"""Terminal input and output for all interactive commands: parsers, prompts, tables and progress bars."""
