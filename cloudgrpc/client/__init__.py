"""The operations behind the shell and `cloudgrpc.Drive`. They are synchronous and talk only to a gateway.

`session.Gateway` connects to a gateway, and `session.Session` adds a signed-in user's session token. Given a session,
`places.Places` finds files and folders by path or ID, and `transfers.transfer.Transfers` uploads and downloads files.
Failed requests raise a `CloudError` from `cloudgrpc.errors`.

    with Gateway("localhost:50051") as gateway:
        session = Session(gateway, SessionStore(config_folder()).signed_in(gateway.address).session_token)
        photo = Places(session, WorkingFolder()).find("/photos/a.jpg")
        Transfers(session).download_file(photo.entry_id, Path("a.jpg"))
"""
