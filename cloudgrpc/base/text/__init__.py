"""Helpers for text that users type or save: invisible characters and file encodings."""
