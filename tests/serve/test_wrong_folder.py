"""Test that commands name the server's data folder when they're run somewhere else."""

import shlex
import subprocess
import sys

import pytest

from cloudgrpc.host.serve import last_folder, lost_data
from support.processes.environment import clean_environment


@pytest.fixture
def data_folder(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    folder = tmp_path / "Anna's server/cloudgrpc-data"
    folder.mkdir(parents=True)
    (folder / "serve.json").write_text("{}")
    last_folder.remember(folder)
    return folder


@pytest.fixture
def run(tmp_path):
    def read_errors(words, folder=tmp_path):
        command = [sys.executable, "-m", "cloudgrpc", *words.split()]
        environment = clean_environment() | {"XDG_CONFIG_HOME": str(tmp_path)}
        return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False).stderr

    return read_errors


@pytest.mark.parametrize("words", ["secrets list", "serve --check"])
def test_command_in_another_folder_names_the_last_one(data_folder, run, words):
    assert shlex.join(["--data-dir", str(data_folder)]) in run(words)


def test_last_folder_is_not_named_if_one_was_chosen_or_it_is_gone(data_folder, run):
    assert run("serve --check", data_folder.parent) == ""
    assert run("serve --check --data-dir other") == ""
    (data_folder / "serve.json").unlink()
    assert run("serve --check") == ""


@pytest.mark.parametrize("is_given", [False, True])
def test_recovery_command_for_vanished_data_folder_names_the_disks(tmp_path, monkeypatch, is_given):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    disks = [tmp_path / "Anna's disk", tmp_path / "second"]
    last_folder.remember(tmp_path / "data", ["/mnt/old"] if is_given else list(map(str, disks)))
    message = lost_data.describe_vanished_server(disks if is_given else [], tmp_path / "data")
    assert shlex.join(["--recover", "--disk", str(disks[0]), "--disk", str(disks[1])]) + "\n" in message
