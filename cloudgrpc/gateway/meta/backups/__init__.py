"""Back up, restore, inspect and reset the database, and copy it to PostgreSQL."""
