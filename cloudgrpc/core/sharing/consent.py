"""Name the answers that a person can give to the shares of somebody else.

A share gives access whatever the answer is. The answer decides only where the share is listed, so that a stranger
cannot put files on somebody's devices.
"""

# The share is listed everywhere, and sync apps download it.
ACCEPTED = "accepted"

# The receiver has not answered yet. The share is listed as a request, and sync apps do not see it.
WAITING = "waiting"

# The share is listed nowhere.
BLOCKED = "blocked"
