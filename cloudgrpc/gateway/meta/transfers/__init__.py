"""Store upload metadata, from the start of an upload to its commit."""
