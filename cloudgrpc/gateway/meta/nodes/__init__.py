"""Store metadata for storage nodes and their certificates."""
