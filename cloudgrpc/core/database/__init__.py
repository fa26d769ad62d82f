"""The metadata backup file format, and the PostgreSQL URL parser."""
