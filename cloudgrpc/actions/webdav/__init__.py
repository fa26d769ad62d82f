"""What WebDAV clients do with a drive."""
