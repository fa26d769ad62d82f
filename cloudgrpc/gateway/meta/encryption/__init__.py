"""Manage the keys in the database, and encrypt data that was stored before encryption was enabled."""
