"""What this process needs of Python and the operating system: memory, clocks, flushes, signals and counters."""
