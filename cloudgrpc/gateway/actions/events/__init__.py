"""Events: record rejected requests, stream live events to admins, and show users their own history."""
