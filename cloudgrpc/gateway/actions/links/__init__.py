"""Public link actions for owners, visitors and admins."""
