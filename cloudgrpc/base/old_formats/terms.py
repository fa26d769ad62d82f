"""Released wordings of the built-in terms that mean the same as the current one.

An acceptance is stored as a digest of the exact text, so never edit these. Before you reword a released template, add
its English and French here. If you change what the terms mean, empty the list, so that everyone accepts them again.
"""

EARLIER_WORDINGS: tuple[tuple[str, str], ...] = ()
