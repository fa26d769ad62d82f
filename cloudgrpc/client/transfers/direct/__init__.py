"""Move the chunks of large files straight between this computer and the nodes."""
