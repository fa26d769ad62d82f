"""The operations behind the shell and `cloudgrpc.Drive`. They are synchronous and talk only to a gateway.

`session.Gateway` connects to a gateway, and `session.Session` adds the session token of a signed-in person.
With a session, `places.Places` finds files and folders by path or ID, and `transfers.transfer.Transfers` uploads and
downloads files. A call that fails raises a `CloudError` of `cloudgrpc.errors`.

    with Gateway("localhost:50051") as gateway:
        session = Session(gateway, SessionStore(config_folder()).signed_in(gateway.address).session_token)
        photo = Places(session, WorkingFolder()).find("/photos/a.jpg")
        Transfers(session).download_file(photo.entry_id, Path("a.jpg"))
"""
