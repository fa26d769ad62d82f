"""Store file and folder metadata: versions, trash, rewind and search."""
