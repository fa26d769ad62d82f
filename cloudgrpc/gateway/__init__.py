"""The gateway: it serves users, admins and nodes, encrypts files, and keeps the database.

A request passes from `api` to `actions`, and then to `meta` for SQL or `chunks` for content. `process` connects them.
This folder may import `common` and the folders below it, but never `node` or `client`.
"""
