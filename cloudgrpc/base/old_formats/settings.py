"""The settings that have been removed, which a settings file, `.env` or the environment may still contain."""

# Each is a section and a key. Add a setting here when you remove it, so that an upgraded server still starts.
REMOVED_SETTINGS: frozenset[tuple[str, str]] = frozenset()
