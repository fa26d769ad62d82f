"""Terminal input and output for all interactive commands: parsers, questions, tables and progress bars."""
