"""`cloudgrpc man`: generate the man page from the parsers and settings, and show it."""
