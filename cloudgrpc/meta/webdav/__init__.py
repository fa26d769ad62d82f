"""The drive by paths, with the locks and properties of WebDAV."""
