"""Run a real Docker engine on a simulated home server, with a phone on the same network. This needs root.

The engine has its own network, mount, PID and cgroup namespaces, so it can't change this machine's firewall or reach
the internet. Commands only ever get this engine's socket. It differs from a user's engine in these ways:

- The base images are stand-ins (see `docker_cache`), and builds use the classic builder instead of BuildKit.
- Resource limits such as `--memory` have no effect, because the engine's cgroup has no controllers.

Images are cached between runs, so only one engine runs at a time. Containers, volumes and networks are removed.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import signal
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import TYPE_CHECKING

from support.faults.namespaces import Internet
from support.processes.installed_programs import installed, search_path
from support.runs.waiting import wait_until
from support.servers import docker_cache
from support.servers.docker_cache import CACHE, ENGINE_DATA, PROGRAMS

if TYPE_CHECKING:
    from collections.abc import Iterator

# The socket, the log and the client's settings. A socket's path must be short, so this isn't in the test's folder.
RUNTIME = CACHE / "runtime"
SOCKET_URL = f"unix://{RUNTIME}/docker.sock"
LOG = RUNTIME / "engine.log"
PATIENCE_S = 300
DISK_BYTES = 4 << 30

# Debian with its own Python, which earlier releases and the other stand-ins are built on.
BASE_IMAGE = "python:3.11-slim-bookworm"
PYTHON_IMAGE = "python:3.15-slim-bookworm"
PYTHON_DOCKERFILE = Path(__file__).with_name("docker_images") / "python/Dockerfile"
# The Dockerfiles of the other stand-ins.
STAND_INS = {
    "postgres:17-bookworm": Path(__file__).with_name("docker_images") / "postgres",
    "nginxinc/nginx-unprivileged:1.28-alpine": Path(__file__).with_name("docker_images") / "nginx",
}

# The script that runs first in the new namespaces. Its arguments are the mount points of the connected disks.
BOOT = """
for folder in /run /var/lib /opt; do mount -t tmpfs none $folder; done
mkdir /run/etc /run/etc-work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/etc-work none /etc
rm -f /etc/resolv.conf
echo nameserver 192.168.1.1 > /etc/resolv.conf
mount -t sysfs none /sys
mount -t cgroup2 none /sys/fs/cgroup
for disk; do mount -o loop "$disk.ext4" "$disk"; done
mount --make-rshared /
export LD_LIBRARY_PATH=$(echo "$PROGRAMS"/usr/lib/*-linux-gnu)
export XTABLES_LIBDIR=$LD_LIBRARY_PATH/xtables
# By default, the engine asks the kernel to kill other programs first when memory runs out.
exec dockerd --host "$DOCKER_HOST" --data-root "$ENGINE_DATA" --group root --oom-score-adjust 0
"""


class DockerEngine:
    """A server that runs Docker. `disks` lists the mount points of the disks that the next `boot` will mount."""

    def __init__(self, internet: Internet) -> None:
        home = internet.host(nat=True)
        self.network = home.inside
        self.phone = internet.add_phone(home)
        self.disks: list[Path] = []
        self.environment = {
            "PATH": f"{PROGRAMS}/usr/bin:{PROGRAMS}/usr/sbin:{search_path()}",
            "HOME": str(RUNTIME),
            "LANG": "C.UTF-8",
            "DOCKER_HOST": SOCKET_URL,
            "DOCKER_BUILDKIT": "0",
            "COMPOSE_BAKE": "false",
        }
        self._process: subprocess.Popen[bytes] | None = None
        self._cgroup = _find_own_cgroup() / f"cloudgrpc-docker-{os.getpid()}"

    def run(self, script: str, folder: Path = RUNTIME, text: str = "") -> subprocess.CompletedProcess[str]:
        """Run shell commands in a folder, with `text` as their input."""
        command = ["sh", "-ec", script]
        return subprocess.run(
            command, cwd=folder, env=self.environment, input=text, capture_output=True, text=True, check=False
        )

    def sh(self, script: str, folder: Path = RUNTIME, text: str = "") -> str:
        """Run shell commands that must succeed, and return their output."""
        result = self.run(script, folder, text)
        assert result.returncode == 0, f"{script}\n{result.stdout}{result.stderr}\n{self.logs()}"
        return result.stdout

    def logs(self) -> str:
        """Return the end of each container's log."""
        return self.run("for id in $(docker ps -aq); do echo == $id; docker logs --tail 40 $id 2>&1; done").stdout

    def add_disk(self, mount_point: Path) -> None:
        """Connect a new, empty disk. It's mounted at the next boot."""
        mount_point.mkdir(parents=True, exist_ok=True)
        image = Path(f"{mount_point}.ext4")
        with image.open("wb") as file:
            file.truncate(DISK_BYTES)
        subprocess.run([installed("mkfs.ext4"), "-qF", image], check=True)
        self.disks.append(mount_point)

    def mount(self, mount_point: Path) -> None:
        """Mount a disk that was missing when the engine started."""
        assert self._process
        enter = ["nsenter", f"--mount=/proc/{self._process.pid}/ns/mnt"]
        subprocess.run([*enter, "mount", "-o", "loop", f"{mount_point}.ext4", mount_point], check=True)
        self.disks.append(mount_point)

    def boot(self) -> None:
        """Start the engine, which restarts containers according to their restart policies."""
        self._cgroup.mkdir(exist_ok=True)
        join_cgroup = ["sh", "-ec", 'echo $$ > "$0/cgroup.procs"; exec "$@"', str(self._cgroup)]
        exit_with_test = ["setpriv", "--pdeathsig", "KILL"]
        isolate = ["unshare", "--mount", "--pid", "--ipc", "--uts", "--cgroup", "--mount-proc", "--kill-child"]
        boot = ["tini", "--", "sh", "-ec", BOOT, "boot", *map(str, self.disks)]
        command = [*join_cgroup, *self.network.prefix, *exit_with_test, *isolate, *boot]
        environment = self.environment | {"PROGRAMS": str(PROGRAMS), "ENGINE_DATA": str(ENGINE_DATA)}
        with LOG.open("wb") as log:
            process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self._process = process

        def is_ready() -> bool:
            assert process.poll() is None, LOG.read_text()
            return "API listen on" in LOG.read_text()

        wait_until(is_ready, "the Docker engine", PATIENCE_S, LOG.read_text)

    def shut_down(self) -> None:
        """Stop the engine as a system shutdown does. It stops all containers at the same time."""
        if self._process is None:
            return
        process, self._process = self._process, None
        try:
            with suppress(FileNotFoundError):
                for init_pid in Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text().split():
                    os.kill(int(init_pid), signal.SIGTERM)
            process.wait(PATIENCE_S)
        finally:
            process.kill()
            process.wait()
        for folder, _, _ in os.walk(self._cgroup, topdown=False):
            Path(folder).rmdir()

    def reboot(self) -> None:
        self.shut_down()
        self.boot()

    def build(self, source: Path, tag: str) -> None:
        docker_cache.download_wheels(source)
        self.sh(f"docker build --file scripts/deploy/Dockerfile --tag {tag} .", source)

    def add_stand_in_images(self) -> None:
        if not self.sh(f"docker images --quiet {BASE_IMAGE}"):
            settings = "ENV LANG=C.UTF-8 PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
            self.sh(f"docker import --change '{settings}' {docker_cache.BASE_SYSTEM} {BASE_IMAGE}")
        self.sh(f"docker build --file {PYTHON_DOCKERFILE} --tag {PYTHON_IMAGE} .", Path(sys.base_prefix))
        for tag, folder in STAND_INS.items():
            self.sh(f"docker build --tag {tag} {folder}")

    def remove_containers(self) -> None:
        """Remove all containers with their volumes and networks."""
        self.sh("docker ps --all --quiet | xargs --no-run-if-empty docker rm --force --volumes")
        self.sh("docker volume ls --quiet | xargs --no-run-if-empty docker volume rm")
        self.sh("docker network prune --force")


@contextmanager
def run_engine() -> Iterator[DockerEngine]:
    """Yield a running engine that has the base images and no containers."""
    with ExitStack() as cleanup:
        engine = DockerEngine(cleanup.enter_context(Internet()))
        CACHE.mkdir(mode=0o700, exist_ok=True)
        fcntl.flock(cleanup.enter_context((CACHE / "lock").open("w")), fcntl.LOCK_EX)
        docker_cache.download_engine()

        shutil.rmtree(RUNTIME, ignore_errors=True)
        plugins = RUNTIME / ".docker/cli-plugins"
        plugins.mkdir(parents=True)
        (plugins / "docker-compose").symlink_to(docker_cache.COMPOSE)

        handler = partial(_MirrorHandler, directory=str(docker_cache.MIRROR))
        mirror = engine.network.call(lambda: _MirrorServer(docker_cache.MIRROR_ADDRESS, handler))
        cleanup.enter_context(mirror)
        threading.Thread(target=mirror.serve_forever, daemon=True).start()
        cleanup.callback(mirror.shutdown)

        cleanup.callback(engine.shut_down)
        engine.boot()
        # A run that was killed leaves its containers behind.
        engine.remove_containers()
        cleanup.callback(engine.run, "docker ps --all --quiet | xargs docker rm --force --volumes")
        engine.add_stand_in_images()
        yield engine


class _MirrorServer(ThreadingHTTPServer):
    def server_bind(self) -> None:
        """Skip the base class's reverse DNS lookup, which would time out on this network."""
        self.socket.bind(self.server_address)


class _MirrorHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        """Keep the requests out of the test's output."""


def _find_own_cgroup() -> Path:
    """Return the folder of this process's cgroup in the unified hierarchy."""
    mounts = [line.split() for line in Path("/proc/mounts").read_text().splitlines()]
    root = next(fields[1] for fields in mounts if fields[2] == "cgroup2")
    groups = Path("/proc/self/cgroup").read_text().splitlines()
    return Path(root + next(line.removeprefix("0::") for line in groups if line.startswith("0::")))
