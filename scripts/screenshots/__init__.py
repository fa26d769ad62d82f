"""Screenshots for the README, the manual and the in-app guide, taken by `scripts/pictures.py`."""
