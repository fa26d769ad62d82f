"""Store the metadata of files and folders: versions, trash, rewind and search."""
