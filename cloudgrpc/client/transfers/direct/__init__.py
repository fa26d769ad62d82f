"""Transfer the chunks of large files directly between this computer and the nodes."""
