"""Share files and folders between users."""
