"""Check that each topic has a scenario, and that `scripts/test.py --changed` finds the topics affected by a change."""

import shutil
import subprocess
import sys

import pytest

from support.processes.program import ROOT
from support.runs.tiers import CRITICAL_PATHS

pytestmark = pytest.mark.quick

WITHOUT_SCENARIO = {
    "benchmarks": "each benchmark starts its own clusters",
    "docker": "its scenarios need a Docker engine, which takes minutes to prepare",
    "drive_model": "the model is itself a long story with the production defaults",
    "executable": "building the executable takes minutes",
    "repository": "its tests read files, and need no cluster",
    "setup": "a machine to set up takes minutes, and needs namespaces",
    "windows": "it needs Wine",
}


def evaluate_with_topics(checkout, expression):
    """Evaluate an expression with a checkout's scripts/topics.py, and return the printed items."""
    command = [sys.executable, "-c", f"import topics; print(*{expression})"]
    return subprocess.check_output(command, env={"PYTHONPATH": str(checkout / "scripts")}, text=True).split()


def copy_scripts(checkout):
    (checkout / "scripts").mkdir()
    for script in ("topics.py", "environment.py"):
        shutil.copy(ROOT / "scripts" / script, checkout / "scripts")


def test_every_topic_has_a_production_scenario():
    topics = set(evaluate_with_topics(ROOT, "topics.all_topics()")) - WITHOUT_SCENARIO.keys()
    assert topics == {path.parent.name for path in ROOT.glob("tests/*/test_production_scenario.py")}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("cloudgrpc/gateway/meta/payments/payments.py", ["payments"]),
        ("cloudgrpc/gateway/api/http/links/pages.py", ["api", "links"]),
        ("cloudgrpc/web/src/app/routes.tsx", ["page"]),
        ("tests/files/test_files.py", ["files"]),
        ("tests/payments/transfers/test_claims_meta.py", ["payments"]),
        ("scripts/bench/crowd.py", ["benchmarks", "repository"]),
        ("cloudgrpc/host/setup/disks.py", ["setup"]),
        ("build.spec", ["executable"]),
        ("cloudgrpc/node/joining.py", ["nodes", "servers", "transfers"]),
        ("cloudgrpc/client/admin/secrets/rotation.py", ["admin", "client", "trust"]),
        ("cloudgrpc/gateway/api/http/tus.py", ["api", "uploads"]),
        ("docs/limits.md", ["repository"]),
        ("cloudgrpc/gateway/meta/db.py", []),
        ("tests/support/clusters/cluster.py", []),
    ],
)
def test_changed_path_maps_to_topics_that_test_it(path, expected):
    assert evaluate_with_topics(ROOT, f"topics.affected_topics([{path!r}])") == expected


def test_release_parts_cover_every_topic_once():
    every_part = "[topic for part in topics.RELEASE_PARTS for topic in topics.release_part_topics(part)]"
    assert sorted(evaluate_with_topics(ROOT, every_part)) == evaluate_with_topics(ROOT, "topics.all_topics()")


def test_ci_script_offers_every_release_part():
    usage = subprocess.run([ROOT / ".ci" / "run", "--release", "nothing"], capture_output=True, text=True, check=False)
    assert usage.returncode == 2
    assert usage.stderr.rpartition(":")[2].split() == evaluate_with_topics(ROOT, "topics.RELEASE_PARTS")


def test_critical_paths_exist():
    for prefix in CRITICAL_PATHS:
        path, _, test = prefix.partition("::")
        assert (ROOT / path).exists()
        assert not test or f"def {test}" in (ROOT / path).read_text(encoding="utf-8")


def test_topic_is_found_when_all_its_tests_are_in_subfolders(tmp_path):
    copy_scripts(tmp_path)
    subfolder = tmp_path / "tests" / "payments" / "shop"
    subfolder.mkdir(parents=True)
    (subfolder / "test_plans.py").touch()
    assert evaluate_with_topics(tmp_path, "topics.all_topics()") == ["payments"]


def test_edited_new_and_deleted_files_count_as_changed(tmp_path):
    copy_scripts(tmp_path)
    (tmp_path / ".gitignore").write_text("__pycache__")
    for name in ("edited", "deleted", "untouched"):
        (tmp_path / name).write_text(name)
    git = ["git", "-C", tmp_path, "-c", "user.name=Test", "-c", "user.email=test@example.org"]
    for args in (["init", "-q"], ["add", "."], ["commit", "-q", "--no-gpg-sign", "-m", "Begin"]):
        subprocess.run([*git, *args], check=True)

    (tmp_path / "edited").write_text("more")
    (tmp_path / "deleted").unlink()
    (tmp_path / "new").touch()
    assert evaluate_with_topics(tmp_path, "topics.changed_paths()") == ["deleted", "edited", "new"]

    # The base branch moves on too, but its changes aren't ours.
    commit = ["commit", "-q", "--no-gpg-sign", "-m", "Change"]
    for args in (["switch", "-qc", "base"], ["rm", "-q", "untouched"], commit, ["switch", "-q", "-"], [*commit, "-a"]):
        subprocess.run([*git, *args], check=True)
    assert evaluate_with_topics(tmp_path, "topics.changed_paths()") == ["new"]
    assert evaluate_with_topics(tmp_path, "topics.changed_paths('base')") == ["deleted", "edited", "new"]
