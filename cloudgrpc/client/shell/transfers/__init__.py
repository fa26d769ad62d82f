"""The logic and output of the shell's upload, download and sync commands."""
