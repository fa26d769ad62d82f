"""Test that a real gateway reads files again after an upgrade or a crash, without losing what it had found."""

from __future__ import annotations

import io
import shutil

import pytest
from PIL import Image

from support.clients.file_transfers import new_user
from support.clusters.search_index import OCR_PATIENCE_S, index_everything, read_scans, search_contents
from support.clusters.settings import IDLE
from support.files.printed_pages import build_pdf, photograph
from support.metadata.large_folder import execute

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def tesseract(tmp_path_factory):
    return tmp_path_factory.mktemp("tools") / "tesseract"


@pytest.fixture(scope="module")
def cluster(make_shared_cluster, tesseract):
    cluster = make_shared_cluster(nodes=2, start=False, search_contents=True, **IDLE)
    cluster.start_gateway(ready=False).kill()
    cluster.gateway.environment["PATH"] = str(tesseract.parent)
    start_gateway(cluster)
    cluster.start_nodes("node1", "node2")
    return cluster


def start_gateway(cluster):
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)


def install(tesseract, word, before=""):
    """Install a tesseract that sees this word on every page."""
    languages = r'[ "$1" = --list-langs ] && printf "eng\nfra\nosd\n" && exit'
    tesseract.write_text(f'#!/bin/sh\n{languages}\n{before}\nprintf "conf\ttext\n96\t{word}"\n')
    tesseract.chmod(0o755)


def find(user, words):
    return {hit.file.filename: hit.content_match.page for hit in search_contents(user, words).found}


def list_gaps(user):
    return {file.path: file.reason for file in search_contents(user, "absent").partly_read}


def wait_for_crash(cluster, task, kind):
    def has_crashed():
        cluster.run_round(task)
        reasons = [reason for job_kind, reason in cluster.rows("SELECT kind, reason FROM job") if job_kind == kind]
        assert reasons, "the job ended without a retry"
        return "crashed" in reasons

    cluster.wait(has_crashed, seconds=OCR_PATIENCE_S, what="the crash")


def test_index_of_0_8_0_keeps_its_ocr_and_stays_searchable_during_upgrade(cluster, tesseract):
    install(tesseract, "brouette")
    user = new_user(cluster)
    user.upload("scan.pdf", build_pdf(["Typed lease", (photograph(height=200), "Scanned with an app")]))
    for name, page_count in (("fax.tif", 2), ("photo.tif", 1)):
        file = io.BytesIO()
        first, *others = [Image.new("L", (300, 300))] * page_count
        first.save(file, "TIFF", save_all=True, append_images=others)
        user.upload(name, file.getvalue())
    read_scans(cluster)
    cluster.kill("node1", "node2")
    cluster.stop_gateway()
    # These are the only differences in what 0.8.0 stores.
    execute(cluster, ["DELETE FROM search_row WHERE kind = 'gap'"])
    for table in ("search_row", "search_index"):
        execute(cluster, [f"UPDATE {table} SET reader_version = 1"])
    install(tesseract, "repeated")

    start_gateway(cluster)
    cluster.run_round("content indexing")
    assert list_gaps(user)["/scan.pdf"] == "outdated"
    assert find(user, "brouette") == {"scan.pdf": 2}

    def is_read():
        execute(cluster, ["UPDATE job SET due_at = 0 WHERE lease_id IS NULL"])
        cluster.run_round("content indexing", "document reading")
        return "outdated" not in list_gaps(user).values()

    cluster.start_nodes("node1", "node2")
    cluster.wait(is_read, what="the files to be read again")
    read_scans(cluster)
    assert list_gaps(user) == {"/fax.tif": "pages"}
    assert (find(user, "brouette"), find(user, "repeated")) == ({"scan.pdf": 2}, {})


def test_scan_is_retried_after_tesseract_is_killed(cluster, tesseract):
    # The sandbox blocks `kill`, so exit with the status of a killed program.
    install(tesseract, "blank", before='read format; read size; [ "$size" = "100 100" ] || exit 137')
    user = new_user(cluster)
    user.upload("scan.pdf", build_pdf([photograph(height=200)]))
    index_everything(cluster)
    wait_for_crash(cluster, "scan reading", "ocr")
    install(tesseract, "brouette")
    execute(cluster, ["UPDATE job SET due_at = 0"])
    read_scans(cluster)
    assert (find(user, "brouette"), list_gaps(user)) == ({"scan.pdf": 1}, {})


def test_document_is_retried_after_decoder_is_killed(cluster, tmp_path):
    library = tmp_path / "striprtf"
    library.mkdir()
    (library / "__init__.py").touch()
    (library / "striprtf.py").write_text("import os\ndef rtf_to_text(text, errors): os._exit(137)")
    cluster.stop_gateway()
    environment = cluster.gateway.environment
    environment["PYTHONPATH"] = ":".join(filter(None, [str(tmp_path), environment.get("PYTHONPATH")]))
    start_gateway(cluster)
    cluster.kill("node1", "node2")
    cluster.start_nodes("node1", "node2")
    user = new_user(cluster)
    user.upload("lease.rtf", rb"{\rtf1 brouette}")
    cluster.run_round("content indexing")
    wait_for_crash(cluster, "document reading", "indexing")
    shutil.rmtree(library)
    execute(cluster, ["UPDATE job SET due_at = 0"])
    index_everything(cluster)
    assert (find(user, "brouette"), list_gaps(user)) == ({"lease.rtf": 0}, {})
