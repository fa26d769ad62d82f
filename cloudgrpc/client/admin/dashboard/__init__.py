"""The live admin dashboard, which runs in a terminal."""
