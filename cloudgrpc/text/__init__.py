"""Text as people type and save it: invisible characters, and the encodings of files."""
