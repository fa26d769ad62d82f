"""Clients for external services: email, SMS, alert webhooks, sign-in providers and the payment provider Campay."""
