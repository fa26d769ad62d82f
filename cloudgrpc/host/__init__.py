"""Commands that run on the server itself: `setup`, `serve`, `doctor`, `export`, the demo and the move to PostgreSQL.

They start the other roles or work on their files, so they may import from any folder except `cli`.
"""
