"""The protocols served by the gateway and nodes. They translate between messages and actions.

They also enforce the rules common to all requests (`calls`), as well as their own protocol's rules.
"""
