"""The shell's interactive prompt, with line editing, tab completion and command history."""
