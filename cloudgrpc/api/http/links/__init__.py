"""Serve public links below /s/ to people without an account."""
