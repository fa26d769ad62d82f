"""Calculate the delay before each retry (capped exponential backoff)."""

from __future__ import annotations

from dataclasses import dataclass

# Any delay has reached its limit after this many increases, and a much larger power would overflow a float.
MAX_EXPONENT = 64


@dataclass(frozen=True)
class Backoff:
    """A delay that starts at `first_s`, and is multiplied by `growth` after each further failure, up to `max_s`."""

    first_s: float
    max_s: float
    growth: int = 2

    def delay_s(self, failures: int) -> float:
        """Return how long to wait after this many consecutive failures, counting from 1."""
        exponent = min(failures - 1, MAX_EXPONENT)
        return float(min(self.first_s * self.growth**exponent, self.max_s))
