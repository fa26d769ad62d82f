"""Generate cloudgrpc/pb and its type stubs from proto/. With `--check`, only report whether the code is up to date.

The proto file's digest is written to cloudgrpc/pb/__init__.py, so that outdated code can be detected at start-up
without protoc.
"""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from pathlib import Path

import environment
from environment import ROOT

PROTO = "cloudgrpc/pb/cloud_storage.proto"
PACKAGE = Path("cloudgrpc") / "pb"
HEADER = '"""Generated from proto/ by scripts/generate.py; never edited."""\n\n# sha256 of the proto: {digest}\n'


def generate(target: Path) -> None:
    """Generate the cloudgrpc/pb package under `target`."""
    (target / PACKAGE).mkdir(parents=True, exist_ok=True)
    scripts = environment.VENV / "bin"
    plugins = [f"--plugin=protoc-gen-{name}={scripts / f'protoc-gen-{name}'}" for name in ("mypy", "mypy_grpc")]
    outputs = [f"--{kind}_out={target}" for kind in ("python", "grpc_python")]
    outputs += [f"--{kind}_out=quiet:{target}" for kind in ("mypy", "mypy_grpc")]
    protoc = [str(environment.PYTHON), "-m", "grpc_tools.protoc", f"-I{ROOT / 'proto'}", *plugins, *outputs, PROTO]
    subprocess.run(protoc, check=True)
    # Write the digest last, so that the code still counts as outdated after an interrupted run.
    header = HEADER.format(digest=environment.proto_digest())
    (target / PACKAGE / "__init__.py").write_text(header, encoding="utf-8")


def find_stale_files() -> list[str]:
    """Return the names of the committed files that differ from newly generated ones.

    This includes files that are missing, and files that are no longer generated.
    """
    with tempfile.TemporaryDirectory() as folder:
        generate(Path(folder))
        fresh = _read_files(Path(folder) / PACKAGE)
        committed = _read_files(ROOT / PACKAGE)
    return sorted(name for name in fresh.keys() | committed.keys() if fresh.get(name) != committed.get(name))


def _read_files(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.glob("*.py*") if path.is_file()}


def build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="generate.py", description=(__doc__ or "").partition("\n")[0])
    parser.add_argument("--check", action="store_true", help="fail if the code is out of date; don't change any files")
    return parser


def main(words: list[str]) -> int:
    options = build_parser().parse_args(words)
    if not options.check:
        generate(ROOT)
        return 0
    stale = find_stale_files()
    if stale:
        print(f"out of date: {', '.join(stale)}; run: python3 scripts/generate.py")
    return 1 if stale else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
