"""Files and folders: versions, trash, rewind and search."""
