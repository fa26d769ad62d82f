"""Photo and video metadata."""
