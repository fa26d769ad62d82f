"""Store the admin's incoming transactions. As with claims, every change takes the quota lock."""
