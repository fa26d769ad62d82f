"""Pure logic with no I/O. The current time and random numbers are passed in as arguments."""
