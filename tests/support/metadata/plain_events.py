"""Events with an arbitrary message and no other data, for testing how events are stored, numbered and listed."""

from cloudgrpc.core.event_kinds import ClusterEvent


class PlainEvent(ClusterEvent):
    def __init__(self, code: str, message: str) -> None:
        vars(self).update(code=code, message=message)

    def __str__(self) -> str:
        return str(vars(self)["message"])
