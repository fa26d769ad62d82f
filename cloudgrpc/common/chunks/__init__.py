"""Chunk stores: a common interface for a local disk, a remote node, or a group of stores."""
