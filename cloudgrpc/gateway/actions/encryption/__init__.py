"""Encryption at rest: master keys, and encrypting data that was stored before encryption was enabled."""
