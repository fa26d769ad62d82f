"""Test setting up .venv, using a temporary package index."""

from __future__ import annotations

import ensurepip
import hashlib
import os
import shutil
import socket
import subprocess
import sys
import zipfile
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from support.processes.program import ROOT

pytestmark = [
    pytest.mark.slow,
]  # each test runs pip several times, which takes seconds of CPU time


class ProjectCheckout:
    """A checkout of the project with its own package index in the `index` folder.

    The checkout's run.txt lists packages from that index.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder / "checkout"
        self.index = folder / "index"
        self.index.mkdir()
        shutil.copytree(ROOT / "scripts", self.folder / "scripts", ignore=shutil.ignore_patterns("__pycache__"))
        (self.folder / "scripts" / "locks" / "msword.txt").unlink()
        shutil.copytree(ROOT / "proto", self.folder / "proto")
        (self.folder / "cloudgrpc" / "pb").mkdir(parents=True)
        shutil.copy(ROOT / "cloudgrpc" / "pb" / "__init__.py", self.folder / "cloudgrpc" / "pb")

    def publish(self, name: str, version: str, *metadata: str) -> str:
        """Add a package to the index, and return its lock file line."""
        wheel = self.index / f"{name}-{version}-py3-none-any.whl"
        dist_info = f"{name}-{version}.dist-info"
        with zipfile.ZipFile(wheel, "w") as file:
            file.writestr(f"{name}.py", "")
            file.writestr(
                f"{dist_info}/METADATA",
                "\n".join(["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}", *metadata]),
            )
            file.writestr(f"{dist_info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
            file.writestr(
                f"{dist_info}/RECORD",
                f"{name}.py,,\n{dist_info}/METADATA,,\n{dist_info}/WHEEL,,\n{dist_info}/RECORD,,\n",
            )
        return f"{name}=={version} --hash=sha256:{hashlib.sha256(wheel.read_bytes()).hexdigest()}\n"

    def lock(self, *lines: str) -> None:
        (self.folder / "scripts" / "locks" / "run.txt").write_text("".join(lines))

    def set_up(self, **settings: str) -> subprocess.CompletedProcess[str]:
        """Set up .venv the way scripts/run.py does."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("PIP_", "PYTHON"))}
        pip_settings = {"PIP_CONFIG_FILE": os.devnull, "PIP_NO_INDEX": "1", "PIP_FIND_LINKS": str(self.index)}
        return subprocess.run(
            [sys.executable, "-c", "import environment; environment.ensure('run')"],
            cwd=self.folder / "scripts",
            env={**inherited, **pip_settings, **settings},
            capture_output=True,
            text=True,
            check=False,
        )

    def installed_packages(self) -> set[str]:
        """Return the installed packages and their versions, excluding pip and setuptools."""
        packages = {path.stem for path in self.folder.glob(".venv/lib/*/site-packages/*.dist-info")}
        return {package for package in packages if not package.startswith(("pip-", "setuptools-"))}


@pytest.fixture
def checkout(tmp_path: Path, unpacked_pip: Path) -> ProjectCheckout:
    """A checkout whose .venv contains only pip."""
    checkout = ProjectCheckout(tmp_path)
    venv = checkout.folder / ".venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", str(venv)], check=True)
    (packages,) = venv.glob("lib/*/site-packages")
    shutil.copytree(unpacked_pip, packages, dirs_exist_ok=True)
    return checkout


@pytest.fixture(scope="module")
def unpacked_pip(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Python's own pip, unpacked and compiled once for all tests."""
    folder = tmp_path_factory.mktemp("pip")
    (bundled,) = Path(ensurepip.__file__).parent.glob("_bundled/pip-*.whl")
    with zipfile.ZipFile(bundled) as wheel:
        wheel.extractall(folder)
    subprocess.run([sys.executable, "-Em", "pip", "install", "--help"], cwd=folder, capture_output=True, check=True)
    return folder


@pytest.mark.parametrize("others", ["", "abcd"], ids=["one pip", "several pips"])
def test_newer_release_of_locked_package_is_ignored(checkout: ProjectCheckout, others: str) -> None:
    extra = ("Provides-Extra: links", "Requires-Dist: linker; extra == 'links'")
    checkout.lock(
        *(checkout.publish(name, "1.0") for name in others),
        checkout.publish("viewer", "1.0", "Requires-Dist: parser[links]>=1"),
        checkout.publish("parser", "1.0", *extra),
        checkout.publish("linker", "1.0"),
    )
    checkout.publish("parser", "1.1", *extra)
    result = checkout.set_up()
    assert result.returncode == 0, result.stderr
    assert checkout.installed_packages() == {
        "viewer-1.0",
        "parser-1.0",
        "linker-1.0",
        *(f"{name}-1.0" for name in others),
    }


def test_environment_is_replaced_when_lock_file_changes(checkout: ProjectCheckout) -> None:
    checkout.lock(checkout.publish("viewer", "1.0", "Requires-Dist: parser<2"), checkout.publish("parser", "1.0"))
    assert checkout.set_up().returncode == 0
    checkout.lock(checkout.publish("parser", "2.0"))
    result = checkout.set_up()
    assert result.returncode == 0, result.stderr
    assert checkout.installed_packages() == {"parser-2.0"}


@pytest.mark.sample
@pytest.mark.parametrize(
    "change", ["pip uninstall parser", "pip install --no-index ../index/parser-2.0-py3-none-any.whl", "venv --clear"]
)
def test_environment_is_repaired_after_uv_changes_it(checkout: ProjectCheckout, change: str) -> None:
    checkout.lock(checkout.publish("parser", "1.0"))
    checkout.publish("parser", "2.0")
    assert checkout.set_up().returncode == 0
    assert checkout.set_up().stderr == ""

    python = sys.executable if change.startswith("venv") else ".venv"
    uv = Path(sys.executable).with_name("uv")
    subprocess.run([uv, *change.split(), "--offline", "--python", python], cwd=checkout.folder, check=True)
    assert checkout.installed_packages() != {"parser-1.0"}

    result = checkout.set_up()
    assert result.returncode == 0, result.stderr
    assert checkout.installed_packages() == {"parser-1.0"}


def test_dependency_missing_from_lock_file_is_reported(checkout: ProjectCheckout) -> None:
    checkout.lock(checkout.publish("viewer", "1.0", "Requires-Dist: parser"))
    result = checkout.set_up()
    assert result.returncode == 1
    assert "viewer 1.0 requires parser, which is not installed." in result.stderr
    assert "scripts/locks/run.txt isn't compatible with this Python" in result.stderr


def test_packages_on_pythonpath_do_not_count_as_installed(checkout: ProjectCheckout, tmp_path: Path) -> None:
    checkout.lock(checkout.publish("parser", "1.0"))
    with zipfile.ZipFile(checkout.index / "parser-1.0-py3-none-any.whl") as wheel:
        wheel.extractall(tmp_path / "others")
    result = checkout.set_up(PYTHONPATH=str(tmp_path / "others"))
    assert result.returncode == 0, result.stderr
    assert checkout.installed_packages() == {"parser-1.0"}


def test_unreachable_package_index_error_explains_cause_and_fix(checkout: ProjectCheckout) -> None:
    checkout.lock(checkout.publish("parser", "1.0"))
    # The port is bound but not listening, so every connection is refused.
    with closing(socket.socket()) as silent:
        silent.bind(("127.0.0.1", 0))
        index = f"http://127.0.0.1:{silent.getsockname()[1]}/simple"
        result = checkout.set_up(
            PIP_NO_INDEX="0", PIP_FIND_LINKS="", PIP_INDEX_URL=index, PIP_RETRIES="1", no_proxy="*"
        )
    assert result.returncode == 1
    assert "Couldn't reach the package index. Check your connection" in result.stderr


@pytest.mark.parametrize("has_wheel", [True, False])
def test_doc_reader_is_installed_only_where_it_has_a_wheel(tmp_path: Path, has_wheel: bool) -> None:
    checkout = ProjectCheckout(tmp_path)
    checkout.lock(checkout.publish("needed", "1.0"))
    (checkout.folder / "scripts" / "locks" / "msword.txt").write_text(checkout.publish("reader", "1.0"))
    if not has_wheel:
        next(checkout.index.glob("reader-*")).unlink()
    result = checkout.set_up()
    assert result.returncode == 0, result.stderr
    assert any(checkout.folder.glob(".venv/lib/*/site-packages/reader.py")) == has_wheel
    assert ("won't read .doc files" in result.stderr) != has_wheel


def test_script_hands_over_to_a_supported_python(tmp_path: Path) -> None:
    newer = tmp_path / "python3.15"
    newer.write_text('#!/bin/sh\necho "$@"\n')
    newer.chmod(0o755)
    as_older = "import environment, sys; sys.version_info = (3, 11, 2); sys.argv = ['run.py', 'setup']; "
    command = [sys.executable, "-c", as_older + "environment.require_python()"]
    run = partial(subprocess.run, command, cwd=ROOT / "scripts", capture_output=True, text=True, check=False)
    assert run(env={"PATH": str(tmp_path)}).stdout == "run.py setup\n"
    message = run(env={"PATH": str(tmp_path / "none")}).stderr
    assert "needs Python 3.15 or newer, but found 3.11.2" in message
    assert "the Install section of docs/running/upgrading.md" in message
    assert "\n## Install\n" in (ROOT / "docs/running/upgrading.md").read_text(encoding="utf-8")
