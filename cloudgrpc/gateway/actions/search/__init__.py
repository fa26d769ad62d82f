"""Gateway operations for searching inside files."""
