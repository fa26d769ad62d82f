"""Accounts, admin keys and rate limits."""
