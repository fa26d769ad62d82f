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


def decide_consent_after_transfer(before: str, to_new_owner: str) -> str:
    """Return a share's consent once its folder has a new owner, given the member's response to that owner's shares.

    A folder that the member had accepted stays on their devices, unless they've blocked the new owner. A transfer never
    puts a folder there that came from someone they had blocked.
    """
    if to_new_owner == BLOCKED:
        return BLOCKED
    if before == BLOCKED:
        return WAITING
    return ACCEPTED if ACCEPTED in {before, to_new_owner} else WAITING
