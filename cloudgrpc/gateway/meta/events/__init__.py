"""Record events, list them, and notify listeners of new ones."""
