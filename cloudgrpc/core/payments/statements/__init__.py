"""Parse the statements and SMS messages that mobile money networks send to an admin.

`statement_parser` turns any such text into `entries`, using `tables`, `pdf_rows` or `messages`. It knows nothing about
customers' claims.
"""
