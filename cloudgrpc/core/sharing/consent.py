"""The ways a recipient can respond to someone else's shares.

A share grants access regardless of the response. Consent only controls where the share is listed, so that an unknown
sender can't put files on the recipient's devices.
"""

# The share is listed everywhere, and sync apps download it.
ACCEPTED = "accepted"

# The recipient hasn't responded yet. The share is listed as a request, and sync apps don't see it.
WAITING = "waiting"

# The share isn't listed anywhere.
BLOCKED = "blocked"
