"""The index of the words inside files."""
