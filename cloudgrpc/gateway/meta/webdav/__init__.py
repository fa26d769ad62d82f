"""Path-based access to a drive, with WebDAV locks and properties."""
