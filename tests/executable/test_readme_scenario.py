"""Follow the README in one clone, without root: try the demo, install, use SQLite, build, and move to PostgreSQL."""

import os
import shlex
import shutil
import subprocess

import pytest

from support.docs.manual import PAGES, code_spans, section
from support.docs.readme_scenario import ReadmeScenario, read_lines
from support.processes.program import run_to_end
from support.releases.executable import copy_checkout
from support.runs.reaper import mark
from support.servers.postgres import AS_OS_USER, OS_USER

pytestmark = pytest.mark.executable

INSTALL = section("README.md", "Install")
WITHOUT_ROOT = [] if os.geteuid() else AS_OS_USER


@pytest.fixture
def home(postgres):
    """An ordinary user's home folder, with a clone and an empty folder. Other users can't enter `tmp_path`."""
    folder = postgres.reaper.new_folder("cloudgrpc-readme-")
    copy_checkout(folder / "clone")
    (folder / "cluster").mkdir()
    if WITHOUT_ROOT:
        subprocess.run(["chown", "-R", OS_USER, folder], check=True)
    yield folder
    shutil.rmtree(folder)


def run_in_clone(home, *lines):
    """Run commands in one shell, and return the last line of output."""
    pip_settings = {
        name: value for name, value in os.environ.items() if name.startswith("PIP_") or name.upper().endswith("_PROXY")
    }
    environment = {**pip_settings, **mark(), "PATH": os.environ["PATH"], "HOME": str(home)}
    command = [*WITHOUT_ROOT, shutil.which("bash"), "-ec", "\n".join(lines)]
    result = run_to_end(command, timeout_s=900, cwd=home / "clone", env=environment, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout.splitlines()[-1]


@pytest.mark.timeout(1800)  # includes two installations and a build
def test_readme_leads_from_fresh_clone_to_executable_on_postgres(home, postgres):
    demo = shlex.split(read_lines(PAGES["README.md"], "sh")[0], comments=True)
    create_venv, activate, install = read_lines(INSTALL, "sh")
    (build,) = [span for span in code_spans(INSTALL) if span.startswith("python3 ")]
    (executable,) = [span for span in code_spans(INSTALL) if span.startswith("dist/")]

    run_in_clone(home, shlex.join([*demo, "--self-test"]))
    installed = run_in_clone(home, create_venv, activate, install, "command -v cloudgrpc")
    with ReadmeScenario(home / "cluster", {}, postgres) as scenario:
        scenario.program = [*WITHOUT_ROOT, installed]
        scenario.use_sqlite()
        run_in_clone(home, activate, build)
        scenario.program = [*WITHOUT_ROOT, str(home / "clone" / executable)]
        scenario.move_to_postgres()
        scenario.check_everything_works()
