"""Drive operations for WebDAV clients."""
