"""Chunks, the interface of all chunk stores, and the store that reaches a node from another process."""
