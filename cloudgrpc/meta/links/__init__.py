"""Public links: their rows, their use by visitors, and the files that visitors send."""
