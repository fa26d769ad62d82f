"""Test that a real gateway finds scans by their words, with the system's tesseract."""

from __future__ import annotations

import io
import shutil

import pytest

from cloudgrpc.core.search.readable_files import MAX_LETTERS
from cloudgrpc.gateway.decoder import ocr
from cloudgrpc.gateway.decoder.messages import ScanRequest
from support.clients.admin_cli import admin
from support.clients.file_transfers import new_user
from support.clusters.search_index import index_everything, read_scans, search_contents
from support.clusters.settings import IDLE
from support.files.printed_pages import RECEIPT, build_pdf, needs_tesseract, photograph

pytestmark = [pytest.mark.slow, needs_tesseract]


def find_pages(user, words):
    return {hit.file.filename: hit.content_match.page for hit in search_contents(user, words).found}


@pytest.fixture(scope="module")
def searching_cluster(make_shared_cluster):
    return make_shared_cluster(search_contents=True, **IDLE)


@pytest.mark.parametrize(
    "conditions", [{"tilt": 9}, {"turn": 90}, {"turn": 270, "tilt": -9}, {"is_dim": True}], ids=str
)
def test_photo_of_receipt_is_found_by_french_and_english_words(searching_cluster, conditions):
    user = new_user(searching_cluster)
    user.upload("IMG_1.jpg", photograph(**conditions))
    read_scans(searching_cluster)
    assert find_pages(user, 'especes warranty "sacs de ciment"') == {"IMG_1.jpg": 0}


def test_upside_down_scan_with_only_a_few_words_is_found(searching_cluster):
    user = new_user(searching_cluster)
    user.upload("Scan.pdf", build_pdf([photograph("Loyer de janvier\nTotal 45000", turn=180)]))
    read_scans(searching_cluster)
    assert find_pages(user, "janvier 45000") == {"Scan.pdf": 1}


@pytest.mark.parametrize("turn", [0, 180])
def test_till_receipt_is_found_by_an_item_and_its_price(searching_cluster, turn):
    items = ["SAVON BLANC", "HUILE ROUGE", "SUCRE ROUX", "LAIT FRAIS", "PAIN COMPLET", "CAFE MOULU", "POIVRE NOIR"] * 2
    text = "\n".join(f"{item:16}{1150 + 325 * number} F" for number, item in enumerate(items))
    user = new_user(searching_cluster)
    user.upload("Scan.pdf", build_pdf([photograph(text, turn=turn, points=20, font="Courier", spacing=0.9)]))
    read_scans(searching_cluster)
    assert find_pages(user, '"huile rouge 1475"') == {"Scan.pdf": 1}


def test_scan_keeps_its_first_reading_if_the_second_is_killed(tmp_path):
    tesseract = tmp_path / "tesseract"
    tesseract.write_text('#!/bin/sh\ncase "$*" in *"--psm 6"*) kill -9 $$;; esac\nprintf "conf\ttext\n96\tLoyer"\n')
    tesseract.chmod(0o755)
    photo = photograph(height=200)
    assert ocr.read_page(io.BytesIO(photo), ScanRequest(len(photo), MAX_LETTERS, 0), str(tesseract)).text == "Loyer"


def test_mixed_pdf_waits_for_working_tesseract_and_is_fetched_once(make_cluster, tmp_path_factory):
    tools = tmp_path_factory.mktemp("tools")
    cluster = make_cluster(nodes=2, start=False, search_contents=True, **IDLE)
    cluster.start_gateway(ready=False).kill()
    cluster.gateway.environment["PATH"] = str(tools)
    cluster.gateway.start()
    cluster.wait_ready(cluster.gateway, cluster.port)
    cluster.start_nodes("node1", "node2")
    user = new_user(cluster)
    pages = [photograph(), "The typed lease", photograph(), photograph(f"{RECEIPT}\nSigned in Bafoussam")]
    file_id = user.upload("Mixed.pdf", build_pdf(pages)).file_id
    index_everything(cluster)
    jobs = cluster.rows("SELECT * FROM job WHERE kind = 'ocr'")
    cluster.run_round("scan reading")
    assert find_pages(user, "lease") == {"Mixed.pdf": 2}
    assert search_contents(user, "brouette").unread_count == 0
    assert "Scans still to read: 1\nReading scans needs tesseract" in admin(cluster, "search-index")

    tesseract = tools / "tesseract"
    broken = '#!/bin/sh\n[ "$1" = --list-langs ] && printf "{}"\n'
    tesseract.write_text(broken.format(r"eng\nosd\n"))
    tesseract.chmod(0o755)
    cluster.run_round("scan reading")
    tesseract.write_text(broken.format(r"eng\nfra\nosd\n"))
    with pytest.raises(AssertionError, match="DecoderUnavailable"):
        cluster.run_round("scan reading")
    assert cluster.rows("SELECT * FROM job WHERE kind = 'ocr'") == jobs

    tesseract.unlink()
    tesseract.symlink_to(shutil.which("tesseract"))
    cluster.run_round("scan reading")
    assert find_pages(user, "brouette") == {"Mixed.pdf": 1}
    last_page = search_contents(user, "bafoussam")
    assert last_page.unread_count + len(last_page.found) == 1
    cluster.kill(*cluster.holders(cluster.chunks_of(file_id)[0]))
    read_scans(cluster)
    assert find_pages(user, "bafoussam") == {"Mixed.pdf": 4}
    assert find_pages(user, "lease") == {"Mixed.pdf": 2}
