"""The protocols that gateway and nodes serve. They translate messages to actions and back.

They also apply the rules around every call (`calls`), and those of their own protocol.
"""
