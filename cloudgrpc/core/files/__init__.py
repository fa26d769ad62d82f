"""Rules for file names and paths, and folder comparison for syncing."""
