"""Low-level code that even `errors` and `core` depend on: text, translations, message catalogues and old formats.

This is the lowest layer, so it doesn't import from any other folder.
"""
