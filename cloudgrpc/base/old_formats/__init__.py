"""Convert what earlier releases stored to today's formats, so that all other code only sees today's.

Each module knows one kind of stored data, and names the releases that wrote it. The conversions are pure functions, and
import nothing but `errors` and `text`. Rows are converted by the migrations in `meta.migrations` instead.
"""
