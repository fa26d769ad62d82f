"""The metadata backup file format, and the rules for the change log, timelines and restore points."""
