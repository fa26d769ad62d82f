"""Back up and restore the metadata, and keep a restored server read-only until it has been checked."""
