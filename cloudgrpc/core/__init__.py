"""Pure logic with no I/O. The current time and random numbers are passed in as arguments.

Any role can use these rules. This folder may import `config`, `errors` and `base`.
"""
