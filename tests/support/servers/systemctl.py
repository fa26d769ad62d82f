"""A fake systemctl for machines without systemd. It runs a unit's command as the unit's user, in its working directory.

It ignores the units' sandboxing options, and logs every start in /run/starts.
"""

import os
import pwd
import re
import shlex
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path


def read_unit(name):
    template, instance = re.sub(r"@.+\.", "@.", name), name.partition("@")[2].rpartition(".")[0]
    file = next(path for top in ("/etc", "/lib") if (path := Path(top, "systemd/system", template)).exists())
    drop_ins = [path for unit in {template, name} for path in Path(f"/etc/systemd/system/{unit}.d").glob("*.conf")]
    text = "".join(path.read_text() for path in (file, *drop_ins)).replace("%i", instance)
    lines = re.findall(r"(?m)^(\w+)=(.*)", text)
    return dict(lines) | {"Environment": " ".join(value for key, value in lines if key == "Environment")}


def running_pid(name):
    with suppress(OSError):  # the process may exit at any moment
        pid = Path("/run", f"{name}.pid").read_text()
        status = Path("/proc", pid, "status").read_text()
        if "zombie" not in status or "Threads:\t1\n" not in status:  # ports stay open until the last thread exits
            return int(pid)
    return 0


def stop(name, number=signal.SIGTERM):
    if pid := running_pid(name):
        with suppress(ProcessLookupError):
            os.kill(pid, number)
    while running_pid(name):
        time.sleep(0.05)


def start(name):
    if running_pid(name):
        return
    unit = read_unit(name)
    user = pwd.getpwnam(unit["User"])
    values = {"HOME": user.pw_dir, "PATH": os.environ["PATH"]}
    if "EnvironmentFile" in unit:
        values |= dict(re.findall(r"(?m)^(\w+)=(.*)", Path(unit["EnvironmentFile"]).read_text()))
    values |= dict(re.findall(r"(CLOUDGRPC_\w+)=(\S*)", unit.get("Environment", "")))
    command = re.sub(r"\$\{?(\w+)\}?", lambda found: values.get(found[1], ""), unit["ExecStart"])
    ambient = ["--inh-caps=+net_bind_service", "--ambient-caps=+net_bind_service"] * ("AmbientCapabilities" in unit)
    as_user = ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups", *ambient]
    with Path("/run", f"{name}.log").open("a") as log:
        process = subprocess.Popen(
            [*as_user, *shlex.split(command)],
            cwd=unit.get("WorkingDirectory", "/"),
            env=values,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            umask=int(unit.get("UMask", "022"), 8),
            start_new_session=True,
        )
    Path("/run", f"{name}.pid").write_text(str(process.pid))
    with Path("/run/starts").open("a") as starts:
        print(name, file=starts)


if __name__ == "__main__":
    verb, name = sys.argv[1], sys.argv[-1]
    name = name if "." in name else f"{name}.service"
    if verb in {"enable", "disable"}:
        (link := Path("/etc/systemd/system/multi-user.target.wants", name)).unlink(missing_ok=True)
        if verb == "enable":
            link.parent.mkdir(exist_ok=True)
            link.symlink_to(f"../{name}")
        verb = {"enable": "start", "disable": "stop"}[verb] if "--now" in sys.argv else ""
    if name in {"postgresql.service", "nginx.service"}:
        if verb:
            subprocess.run([f"/etc/init.d/{name.removesuffix('.service')}", verb], check=True)
    elif verb == "is-active":
        sys.exit(0 if running_pid(name) else 3)
    elif verb == "kill":
        stop(name, signal.SIGKILL)
    else:
        if verb in {"stop", "restart", "reload-or-restart"}:
            stop(name)
        if verb in {"start", "restart", "reload-or-restart"}:
            start(name)
