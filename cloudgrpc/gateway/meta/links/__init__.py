"""Database access for public links, visits to them and uploads from visitors."""
