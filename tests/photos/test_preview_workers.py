"""The number of preview workers follows the cores and memory that the gateway may use."""

from __future__ import annotations

import pytest

from cloudgrpc.common.system import cores
from cloudgrpc.config import Previews
from cloudgrpc.core.photos.preview_workers import choose_count, choose_mib_s

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("core_count", "memory_gib", "gateways", "workers"),
    [(1, 1, 1, 1), (2, 64, 1, 1), (4, 2, 1, 1), (4, 4, 1, 2), (4, 8, 1, 3), (8, 16, 4, 1), (64, 256, 1, 8)],
)
def test_default_follows_cores_and_memory(core_count, memory_gib, gateways, workers):
    defaults = Previews()
    count = choose_count(
        defaults.background_workers, cores=core_count, memory_bytes=memory_gib << 30, gateways=gateways
    )
    assert (count, choose_mib_s(defaults.background_mib_s, count)) == (workers, 32 * workers)


@pytest.mark.parametrize("workers", [0, 1, 12])
def test_settings_override_defaults(workers):
    assert choose_count(workers, cores=8, memory_bytes=16 << 30, gateways=1) == workers
    assert choose_mib_s(5, workers) == 5


@pytest.mark.parametrize(
    ("membership", "files", "count"),
    [
        ("0::/box/gateway", {"box/cpu.max": "150000 100000\n", "box/gateway/cpu.max": "max 100000\n"}, 2),
        ("4:cpu,cpuacct:/", {"cpu,cpuacct/cpu.cfs_quota_us": "300000", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 3),
        ("4:cpu,cpuacct:/", {"cpu,cpuacct/cpu.cfs_quota_us": "-1", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 16),
    ],
)
def test_container_quota_limits_cores(tmp_path, monkeypatch, membership, files, count):
    monkeypatch.setattr("os.sched_getaffinity", lambda _: range(16), raising=False)
    monkeypatch.setattr("os.cpu_count", lambda: 16)
    paths = {f"sys/fs/cgroup/{name}": text for name, text in files.items()} | {"proc/self/cgroup": membership}
    for path, text in paths.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
    assert cores.count_usable(tmp_path) == count
