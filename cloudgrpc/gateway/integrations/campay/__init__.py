"""The payment provider Campay: client, webhook and sandbox."""
