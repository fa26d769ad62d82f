"""Payments: sell storage to users, and reconcile payments with Campay, the payment provider."""
