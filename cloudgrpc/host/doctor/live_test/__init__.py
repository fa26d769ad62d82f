"""`cloudgrpc doctor --trial`: guide an admin through testing the real services and devices that automated tests can't
reach.
"""
