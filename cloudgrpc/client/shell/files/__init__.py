"""The logic and output of the shell's file and folder commands."""
