"""Stop an incorrect clock from causing data loss, and future timestamps from delaying anything."""
