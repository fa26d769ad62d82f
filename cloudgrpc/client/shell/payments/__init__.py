"""The logic behind the shell's `pay` command: showing tiers, buying storage, and listing and cancelling payments."""
