"""`admin import`: copy a folder on the server into a user's drive."""
