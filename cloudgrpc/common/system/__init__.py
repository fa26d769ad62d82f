"""Helpers for Python and the operating system: memory, clocks, flushing, signals and counters."""
