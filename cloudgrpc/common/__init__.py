"""I/O code that several roles share: networking, secrets, operating system access, and gRPC and HTTP servers.

Code that only one role uses belongs in that role's folder. This one may import `core`, `pb`, `config`, `errors` and
`base`.
"""
