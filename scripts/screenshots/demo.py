"""Run a cluster with three nodes and the payment sandbox, and fill it with sample data."""

from __future__ import annotations

import os
import time
from contextlib import closing, contextmanager
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Any

from PIL import ExifTags, Image

from cloudgrpc.common.system.clock import utc_now
from cloudgrpc.gateway.actions.monitoring.traffic import BUCKET_S, BUCKETS_PER_DAY, TrafficLog
from support.clusters.tls_cluster import TlsCluster
from support.files.media_files import encode_image
from support.processes.program import ROOT
from support.servers.campay_sandbox import SandboxServer

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

# docs/pictures/credits.md names the author and licence of each photo.
PHOTOS = ROOT / "docs" / "pictures" / "photos"
# The keys are days of last month.
PHOTOS_BY_DAY = {
    21: ["dogs", "brushes", "fig", "cat", "coffee", "drum"],
    14: ["path", "stream", "sunset", "meadow", "dandelions", "pagoda"],
}
# The photos that are stored next to the documents, with their file names.
NAMED_PHOTOS = {
    "brushes": "Art class.jpg",
    "coffee": "Café.jpg",
    "dandelions": "Garden.jpg",
    "fig": "First fig.jpg",
    "cat": "Minou.jpg",
    "path": "Mountain walk.jpg",
    "dogs": "Our dogs.jpg",
    "sunset": "Sunset.jpg",
}
DOCUMENT_BYTES = {"Budget.xlsx": 48_000, "Lease.docx": 310_000, "School papers.zip": 34_000_000}
DELETED_BYTES = {"CV.docx": 180_000, "Budget 2024.xlsx": 42_000}
NODE_GB = {"douala": 500, "yaounde": 500, "buea": 250}
NAMES = [
    "Alice Ndi",
    "Bob Etame",
    "Carol Mbarga",
    "David Nkeng",
    "Esther Fon",
    "Felix Tabi",
    "Grace Ako",
    "Henry Ewane",
]
# The sandbox confirms every payment from this number.
PAYING_PHONE = "237670000001"
# High enough for the sandbox to charge each plan's full price instead of a test amount.
FULL_PRICE_LIMIT_XAF = 10_000
# The relative traffic in each hour of the day.
TRAFFIC_WEIGHTS = (9, 6, 3, 2, 3, 6, 15, 27, 36, 30, 24, 27, 42, 36, 24, 21, 27, 39, 54, 72, 81, 63, 36, 18)
MB = 1 << 20


@contextmanager
def run_cluster(folder: Path) -> Iterator[GrpcUser]:
    """Run the demo cluster, and yield the customer whose account appears in the screenshots."""
    with SandboxServer() as campay:
        settings: dict[str, Any] = campay.variables(demo_max_xaf=FULL_PRICE_LIMIT_XAF)
        with closing(TlsCluster(folder, nodes=0, production=True, **settings)) as cluster:
            cluster.start()
            save_recovery_kit(cluster)
            for town, capacity_gb in NODE_GB.items():
                cluster.start_node(town, capacity_gb=capacity_gb, node_zone=town)
            customer, payer, *_ = enroll_users(cluster)
            _add_documents(customer, shared_with=payer)
            _add_photos(customer)
            _spread_traffic(cluster, customer.storage().used_bytes)
            payment_id = payer.buy(PAYING_PHONE, "premium").payment_id
            cluster.wait(lambda: payer.payment(payment_id).status == "completed", what="the payment")
            yield customer


def save_recovery_kit(cluster: LocalCluster) -> None:
    """Back up the master key, because admins see a warning until that's done."""
    cluster.run("secrets", "--data-dir", str(cluster.data), "backup", str(cluster.folder / "kit")).check_returncode()


def enroll_users(cluster: LocalCluster) -> list[GrpcUser]:
    return [cluster.enroll(f"{name.split()[0].lower()}@example.org", name) for name in NAMES]


def _make_photo(name: str, taken_at: datetime) -> bytes:
    """Return a sample photo as a JPEG like one from a camera."""
    exif = Image.Exif()
    exif.get_ifd(ExifTags.IFD.Exif)[ExifTags.Base.DateTimeOriginal] = f"{taken_at:%Y:%m:%d %H:%M:%S}"
    with Image.open(PHOTOS / f"{name}.webp") as picture:
        return encode_image(picture, "JPEG", quality=100, subsampling=0, exif=exif)


def _spread_traffic(cluster: LocalCluster, uploaded_bytes: int) -> None:
    """Spread the uploads over the last day, for the admin console's charts."""
    cluster.stop_gateway()
    (cluster.data / "traffic.json").unlink(missing_ok=True)
    traffic = TrafficLog(cluster.data)
    unit_bytes = uploaded_bytes * len(TRAFFIC_WEIGHTS) // (BUCKETS_PER_DAY * sum(TRAFFIC_WEIGHTS))
    for spans_ago in reversed(range(BUCKETS_PER_DAY)):
        timestamp_s = time.time() - spans_ago * BUCKET_S
        hour = time.localtime(timestamp_s).tm_hour
        uploads, downloads = TRAFFIC_WEIGHTS[hour], 2 * TRAFFIC_WEIGHTS[hour - 1]
        traffic.add(timestamp_s, up_bytes=uploads * unit_bytes, down_bytes=downloads * unit_bytes)
    traffic.save()
    cluster.start_gateway()


def _add_documents(user: GrpcUser, shared_with: GrpcUser) -> None:
    user.mkdir("Documents")
    user.share(user.mkdir("Family"), shared_with.email)
    user.mkdir("Wedding")
    for name, size_bytes in DOCUMENT_BYTES.items():
        user.upload(name, os.urandom(size_bytes))
    for name, size_bytes in DELETED_BYTES.items():
        user.delete(user.upload(name, os.urandom(size_bytes)).file_id)


def _add_photos(user: GrpcUser) -> None:
    camera = user.mkdir("Camera")
    last_month = utc_now().replace(day=1) - timedelta(days=1)
    for day, names in PHOTOS_BY_DAY.items():
        for number, name in enumerate(names):
            taken_at = last_month.replace(day=day, hour=16 - number)
            content = _make_photo(name, taken_at)
            if name in NAMED_PHOTOS:
                user.upload(NAMED_PHOTOS[name], content)
            else:
                user.upload(f"IMG_{taken_at:%Y%m%d_%H%M%S}.jpg", content, folder=camera)
