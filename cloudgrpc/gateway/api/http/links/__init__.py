"""Serve public links under /s/ to people without an account."""
