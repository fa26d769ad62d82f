"""Programs that use a gateway over the network: the `shell`, the `admin` commands and their `terminal` toolkit.

The modules directly in this folder, and `transfers`, are the sessions and operations that they share with `library`.
This folder may import `common` and the folders below it, but never `gateway` or `node`.

`session.Gateway` connects to a gateway, and `session.Session` adds a signed-in user's session token. Given a session,
`places.Places` finds files and folders by path or ID, and `transfers.transfer.Transfers` uploads and downloads files.
They're synchronous, and failed requests raise a `CloudError` from `cloudgrpc.errors`.

    with Gateway("localhost:50051") as gateway:
        session = Session(gateway, SessionStore(config_folder()).signed_in(gateway.address).session_token)
        photo = Places(session, WorkingFolder()).find("/photos/a.jpg")
        Transfers(session).download_file(photo.entry_id, Path("a.jpg"))
"""
