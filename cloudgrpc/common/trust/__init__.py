"""Secrets, keys and certificates on this machine's disk."""
