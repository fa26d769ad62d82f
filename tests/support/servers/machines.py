"""Give an `Internet` host its own Debian system, with separate processes, users, /etc, /opt and /var/lib.

The program is installed in /opt/venv, as pip would install it. Closing a machine kills its processes and discards its
files.

Tests set up and inspect a machine as root. Commands that start with `sudo` or `cloudgrpc` are run by an ordinary user
through the real sudo. A test machine differs from a user's machine in these ways:

- It has the test host's packages and a fake systemctl. Avahi and the time service are masked. None of this applies to a
  `BootedMachine`.

- It borrows the tests' Python, packages and source code, which every user can read, and commands run in /srv.
  `test_family_scenario` only borrows Python, and builds the program in a private home folder.
- sudo doesn't ask for a password. This has no effect on the command's environment.
- `LANG` is C.UTF-8, as in Debian's cloud images. `test_email_step` covers a French system.
- It only trusts the certificate authorities of its test world, and resolves hostnames through /etc/hosts, because it
  has no outside network access.
"""

from __future__ import annotations

import compileall
import functools
import platform
import shlex
import subprocess
import sys
import sysconfig
from pathlib import Path
from typing import TYPE_CHECKING

from support.processes.installed_programs import installed

if TYPE_CHECKING:
    from support.faults.namespaces import NetworkHost

ROOT = Path(__file__).resolve().parents[3]
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
PYTHON = f"/opt/python/{Path(sys.executable).resolve().relative_to(Path(sys.base_prefix).resolve())}"
AS_ROOT = ["env", "-i", f"PATH={PATH}", "HOME=/root", "LANG=C.UTF-8"]
LOGIN = "marie"
LOGIN_HOME = f"/home/{LOGIN}"
AS_LOGIN = [
    *("setpriv", f"--reuid={LOGIN}", f"--regid={LOGIN}", "--init-groups"),
    *("env", f"HOME={LOGIN_HOME}", "PATH=/usr/local/bin:/usr/bin:/bin"),
]
# Debian's installer makes home folders private and gives the hostname an IP address, which sudo looks up.
ADD_LOGIN = f"""
useradd --create-home --user-group --no-log-init {LOGIN}
chmod 700 {LOGIN_HOME}
echo '{LOGIN} ALL=(ALL:ALL) NOPASSWD: ALL' > /etc/sudoers.d/{LOGIN}
"""
WRITE_HOSTS = """
(echo 127.0.0.1 localhost; echo 127.0.1.1 $(uname -n); cat) > /etc/hosts.new
mv /etc/hosts.new /etc/hosts
"""
# Until `setup` has added the program to the PATH, the user runs it by its full path.
SHELL_FUNCTIONS = f"""
sudo() {{
    if [ "$1" = cloudgrpc ] && [ ! -e /usr/local/bin/cloudgrpc ]; then shift; set -- /opt/venv/cloudgrpc "$@"; fi
    {shlex.join(AS_LOGIN)} sudo "$@"
}}
cloudgrpc() {{ {shlex.join(AS_LOGIN)} sudo cloudgrpc "$@"; }}
"""
# Folders on the test host that are mounted inside a machine, by mount point.
BORROWED = {"/opt/python": sys.base_prefix, "/opt/source": str(ROOT), "/opt/packages": sysconfig.get_path("purelib")}
BINDS = "\n".join(f"mkdir -p {inside}; mount --bind {shlex.quote(own)} {inside}" for inside, own in BORROWED.items())
SYSTEM = f"""
mount -t tmpfs tmpfs /run; mount -t tmpfs tmpfs /dev/shm
for folder in /etc /opt /usr/local /var/lib /var/log /srv; do
    mkdir -p /run/upper$folder /run/work$folder
    mount -t overlay overlay -o lowerdir=$folder,upperdir=/run/upper$folder,workdir=/run/work$folder $folder
done
mkdir -p /opt/venv
{BINDS}
mount -t tmpfs -o mode=700 tmpfs /root; mount -t tmpfs -o mode=755 tmpfs /home
rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 > /etc/resolv.conf
cat /proc/sys/kernel/random/uuid > /run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id
echo made; cat; exit
"""
# In earlier releases, `setup` installs packages if these programs are missing, but a machine can't download them. No
# test uses these programs, so a machine gets stubs that always fail.
LEGACY_DEPENDENCIES = ("heif-convert",)
# Earlier releases ran on Debian's Python, whose OpenSSL reads the system's CAs. The tests' Python may have its own.
TRUST_SYSTEM_CAS = 'os.environ.setdefault("SSL_CERT_FILE", "/etc/ssl/certs/ca-certificates.crt")'
# Add Python to the PATH next to Debian's older python3. Only libpython is linked, because a Python's other libraries,
# such as its OpenSSL, would replace the system's.
ADD_PYTHON = f"""
ln -sf {PYTHON} /usr/local/bin/python{sysconfig.get_python_version()}
find /opt/python/lib -maxdepth 1 -name 'libpython*.so.*' -exec ln -sf {{}} /usr/local/lib ';' -exec ldconfig ';'
"""
LAUNCHER = f"""#!{PYTHON}
import os, sys
sys.path[:0] = ["/opt/source", "/opt/packages"]
os.environ.update(PYTHONPATH="/opt/source:/opt/packages", PYTHONSAFEPATH="1", PYTHONTZPATH="/usr/share/zoneinfo")
from cloudgrpc.cli import main
main()
"""


@functools.cache
def compile_source() -> None:
    """Compile the program as pip would. Services can't write to the checkout, so they'd compile it on every start."""
    compileall.compile_dir(ROOT / "cloudgrpc", quiet=1)


class DebianMachine:
    def __init__(self, host: NetworkHost) -> None:
        installed("sudo")
        self.host = host
        unshare = [installed("unshare"), "--mount", "--ipc", "--pid", "--fork", "--kill-child", "--mount-proc"]
        command = [*host.inside.prefix, *unshare, "sh", "-ec", SYSTEM]
        self._holder = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={"PATH": PATH})
        assert self._holder.stdout.readline(), "the machine's file systems could not be mounted"
        namespaces = f"/proc/{self._holder.pid}/ns"
        self.prefix = [*host.inside.prefix, f"--mount={namespaces}/mnt", f"--ipc={namespaces}/ipc"]
        self.prefix += [f"--pid={namespaces}/pid_for_children", *AS_ROOT]
        systemctl = f"#!{PYTHON} -IS\n{Path(__file__).with_name('systemctl.py').read_text()}"
        self.sh("cat > /usr/local/sbin/systemctl; chmod 755 /usr/local/sbin/systemctl", systemctl)
        for optional in ("avahi-daemon", "systemd-timesyncd"):
            self.sh(f"ln -sf /dev/null /etc/systemd/system/{optional}.service")
        self._add_login()
        self._install_program()

    def _add_login(self) -> None:
        self.sh(ADD_LOGIN)
        self.write_hosts("")

    def write_hosts(self, lines: str) -> None:
        """Replace the entries for other machines in /etc/hosts."""
        self.sh(WRITE_HOSTS, lines)

    def command(self, script: str) -> list[str]:
        """Return the command that `sh` would use to run a script, for tests that run it in a terminal."""
        return [*self.prefix, "sh", "-ec", f"cd /srv; {SHELL_FUNCTIONS}{script}"]

    def add_python(self) -> None:
        self.sh(ADD_PYTHON)

    def _install_program(self) -> None:
        compile_source()
        self.add_python()
        self.sh("cat > /opt/venv/cloudgrpc; chmod 755 /opt/venv/cloudgrpc; rm -f /usr/local/bin/cloudgrpc", LAUNCHER)

    def sh(self, script: str, text: str = "", exit_code: int = 0) -> str:
        """Run shell commands as root in /srv, and return their combined output."""
        command = self.command(script)
        result = subprocess.run(
            command, input=text, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
        )
        assert result.returncode == exit_code, (
            f"{script}\n{result.stdout}\n{self.logs() if 'tail -n' not in script else ''}"
        )
        return result.stdout

    def put(self, path: str, content: bytes) -> None:
        subprocess.run([*self.prefix, "dd", f"of={path}", "bs=1M", "status=none"], input=content, check=True)

    def release(self, name: str, commit: str = "", flaw: str = "") -> str:
        """Install another release as pip would, and return the path of its executable.

        An empty `commit` means the working tree. `flaw` is Python code that each of the release's processes runs first.
        """
        source = f"/opt/{name}/source" if commit else "/opt/source"
        self.sh(f"mkdir -p /opt/{name}/source")
        if commit:
            archive = subprocess.check_output(["git", "archive", commit, "--", ":!tests", ":!docs"], cwd=ROOT)
            subprocess.run([*self.prefix, "tar", "-xC", source], input=archive, check=True)
            self.sh(f"{PYTHON} -m compileall -q {source}")
            for program in LEGACY_DEPENDENCIES:
                self.sh(f"ln -sf /bin/false /usr/local/bin/{program}")
            flaw = f"{TRUST_SYSTEM_CAS}\n{flaw}"
        launcher = LAUNCHER.replace("/opt/source", source).replace("from cloudgrpc.cli", f"{flaw}\nfrom cloudgrpc.cli")
        self.sh(f"cat > /opt/{name}/cloudgrpc; chmod 755 /opt/{name}/cloudgrpc", launcher)
        return f"/opt/{name}/cloudgrpc"

    def pack(self, version: str, flaw: str = "") -> str:
        """Pack the working tree as the given version, save the archive in /srv, and return its file name."""
        name = f"cloudgrpc-{version}-linux-{platform.machine()}"
        program = self.release(name, flaw=f"import cloudgrpc; cloudgrpc.__version__ = {version!r}\n{flaw}")
        self.sh(f"tar -czf {name}.tar.gz -C /opt {program.removeprefix('/opt/')}")
        return f"{name}.tar.gz"

    def power_cut(self, *others: str) -> None:
        """Kill the program's services and the given PIDs simultaneously, then start the enabled services."""
        pids = " ".join(others)
        self.sh(f"pids=$(awk 1 /run/cloudgrpc-*.pid); kill -STOP $pids {pids} || true; kill -9 $pids {pids} || true")
        for name in self.sh("cd /etc/systemd/system/multi-user.target.wants; ls -d cloudgrpc-*").split():
            self.sh(f"systemctl restart {name}")

    def logs(self) -> str:
        return self.sh("tail -n 25 /run/*.log 2>&1 | cut -c 1-300")

    def close(self) -> None:
        if self._holder.returncode is None:
            self._holder.communicate()
