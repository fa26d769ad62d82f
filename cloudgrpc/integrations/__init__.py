"""Clients for external services: the mail server and the payment provider Campay."""
