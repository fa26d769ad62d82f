"""The `export` command, which writes a server's files to a regular folder."""
