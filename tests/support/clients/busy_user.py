"""A user who keeps working during failures, and records what the cluster has acknowledged."""

from __future__ import annotations

import itertools
import random
import time
from contextlib import suppress
from typing import TYPE_CHECKING

import requests

from cloudgrpc import Drive
from cloudgrpc.client.session import Gateway
from cloudgrpc.client.transfers.retries import AWAY_OR_SLOW
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S

if TYPE_CHECKING:
    import threading

    from support.clients.grpc_user import GrpcUser

PAYING_PHONE_NUMBER = "237670000015"  # a test number whose payments succeed without a webhook call
SIZES = (100, 3_000, 20_000, 300_000) * 6 + (9 << 20,)


class BusyUser:
    """A user who keeps uploading, downloading, sharing and paying. Only retryable errors are tolerated.

    `friend`: the email address to share files with.
    """

    def __init__(self, user: GrpcUser, gateways: str, friend: str, rng: random.Random) -> None:
        self.user = user
        self.first_quota = user.quota()
        self.files: dict[str, int] = {}  # sizes by path
        self.shares: list[str] = []
        self.links: dict[str, str] = {}  # URLs by path
        self.payments: list[str] = []
        self.wrote_s = 0.0  # monotonic time when the last acknowledged upload finished
        self._drive = Drive(gateways, key=user.token)
        self._gateway = Gateway(gateways)
        self._friend = friend
        self._rng = rng

    def close(self) -> None:
        self._drive.close()
        self._gateway.close()

    def work(self, stop: threading.Event, pause_s: float) -> None:
        for number in itertools.count():
            if stop.wait(pause_s):
                return
            with suppress(*AWAY_OR_SLOW):
                path = f"/{self.user.user_id}-{number}"
                self._upload(path)
                self._download(self._rng.choice(list(self.files)))
                if number % 3 == 0:
                    self._pay()
                elif number % 3 == 1:
                    self._drive.share(path, self._friend)
                    self.shares.append(path)
                else:
                    self.links[path] = self._drive.link(path).url

    def check(self) -> None:
        """Check that every acknowledged file, share and link exists exactly once."""
        for path in self.files:
            self._download(path)
            assert len(list(self._drive.versions(path))) == 1, path
        for acknowledged, listed in ((self.shares, self._drive.shares()), (self.links, self._drive.links())):
            assert sorted(item.path for item in listed if item.path in acknowledged) == sorted(acknowledged)
        for path, url in self.links.items():
            self._check_content(path, requests.get(f"{url}?download=1", timeout=CALL_S).content)
        assert self._drive.storage().used_bytes == sum(entry.size_bytes for entry in self._drive.ls())

    def _upload(self, path: str) -> None:
        size = self._rng.choice(SIZES)
        self._drive.write_bytes(path, random.Random(path).randbytes(size))
        self.files[path], self.wrote_s = size, time.monotonic()

    def _download(self, path: str) -> None:
        self._check_content(path, self._drive.read_bytes(path))

    def _check_content(self, path: str, content: bytes) -> None:
        assert content == random.Random(path).randbytes(self.files[path]), path

    def _pay(self) -> None:
        """Buy storage, unless the previous payment is still in progress.

        A purchase that got no response is retried with the same request ID.
        """
        gateway, token = self._gateway, self.user.token
        if self.payments:
            last = pb.CheckPaymentStatusRequest(session_token=token, payment_id=self.payments[-1])
            if gateway.call(gateway.payments.CheckPaymentStatus, last).status in {"pending", "processing"}:
                return
        request = pb.InitiatePaymentRequest(
            session_token=token,
            tier_id="starter",
            provider="mtn_momo",
            phone_number=PAYING_PHONE_NUMBER,
            request_id=f"buy{len(self.payments)}",
        )
        self.payments.append(gateway.call(gateway.payments.InitiatePayment, request).payment_id)
