"""Store account, file and node metadata in a database.

All SQL lives in this package. Callers run each public function as a single transaction; see `db.Database`.
"""
