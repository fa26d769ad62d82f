"""Test which role the image starts, without Docker."""

from __future__ import annotations

import os
import subprocess

import pytest

from support.processes.program import ROOT

pytestmark = pytest.mark.quick

GATEWAY = "gateway --host 0.0.0.0"
URL = {"CLOUDGRPC_URL": "http://192.168.1.20:8080"}


@pytest.mark.parametrize(
    ("files", "variables", "arguments", "commands"),
    [
        pytest.param([], {}, [], ["serve"], id="new"),
        pytest.param(["config.toml"], URL, [], ["serve"], id="new with settings"),
        pytest.param(["config.toml", "serve.json"], {}, [], ["serve"], id="restarted"),
        pytest.param(["config.toml", "serve.lock"], {}, [], ["serve"], id="lost serve.json"),
        pytest.param([], {"CLOUDGRPC_CONFIG": "gateway.toml"}, [], [GATEWAY], id="Compose or Kubernetes"),
        pytest.param([], {"CLOUDGRPC_CLUSTER_ALLOW_PLAINTEXT": "true"}, [], [GATEWAY], id="gateway plaintext"),
        pytest.param(["config.toml"], {}, [], [GATEWAY], id="gateway settings"),
        pytest.param(["cloudgrpc-data"], URL, [], ["certs init --yes", GATEWAY], id="gateway data"),
        pytest.param(["serve.json"], URL, ["admin", "status"], ["admin status"], id="explicit command"),
    ],
)
def test_image_runs_serve_unless_deployment_expects_a_gateway(files, variables, arguments, commands, tmp_path):
    for name in files:
        (tmp_path / name).touch()
    (tmp_path / "cloudgrpc").write_text('#!/bin/sh\necho "$@"')
    (tmp_path / "cloudgrpc").chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", **variables}
    command = ["sh", ROOT / "scripts/deploy/entrypoint.sh", *arguments]
    assert subprocess.check_output(command, cwd=tmp_path, env=environment, text=True).splitlines() == commands
