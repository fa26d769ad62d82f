"""Test the read-only shell commands (cd, listings, trees, searches and file contents) and Tab completion."""

from __future__ import annotations

import json
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import pytest

from cloudgrpc.client.places import Places, WorkingFolder
from cloudgrpc.client.session import Gateway, Session
from cloudgrpc.client.shell.files.listing import FolderLister, ListOptions
from cloudgrpc.errors import Exit
from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.grpc_user import CALL_S, upload_messages
from support.clients.shell_user import ShellUser
from support.clients.terminal_screen import TerminalScreen
from support.clusters.settings import IDLE

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from support.clients.grpc_user import GrpcUser
    from support.clusters.cluster import LocalCluster

pytestmark = pytest.mark.slow

ALICE, BOB = "alice@example.org", "bob@example.org"
ODD_NAME = "it's b c.txt"
MANY = 1100  # more than one page


@dataclass
class Drive:
    """Alice's drive, which no test changes. It contains:

    /photos/2026/beach.jpg    5000 bytes    shared with Bob: photos
    /photos/cat.jpg           2 versions
    /notes.txt
    /it's b c.txt
    /many/0000 ... 1099
    """

    alice: GrpcUser
    bob: GrpcUser
    ids: dict[str, str]


@pytest.fixture(scope="module")
def cluster(make_shared_cluster: Callable[..., LocalCluster]) -> LocalCluster:
    return make_shared_cluster(nodes=1, **IDLE)


@pytest.fixture(scope="module")
def drive(cluster: LocalCluster) -> Drive:
    alice, bob = cluster.enroll(ALICE), cluster.enroll(BOB)
    ids: dict[str, str] = {}

    def put(path: str, data: bytes, mime_type: str = "text/plain") -> None:
        folder, _, name = path.rpartition("/")
        messages = upload_messages(alice.token, name, data, folder=ids.get(folder, ""), mime_type=mime_type)
        ids[path] = cluster.files.UploadFile(messages, timeout=CALL_S).file_id

    ids["/photos"] = alice.mkdir("photos")
    ids["/photos/2026"] = alice.mkdir("2026", ids["/photos"])
    ids["/many"] = alice.mkdir("many")
    put("/photos/cat.jpg", b"meow", "image/jpeg")
    put("/photos/cat.jpg", b"meow!", "image/jpeg")
    put("/photos/2026/beach.jpg", b"\xff" * 5000, "image/jpeg")
    put("/notes.txt", "grüße\n".encode())
    put(f"/{ODD_NAME}", b"odd\n")
    with ThreadPoolExecutor(16) as pool:
        list(pool.map(lambda number: alice.mkdir(f"{number:04}", ids["/many"]), range(MANY)))
    share = pb.ShareFileRequest(session_token=alice.token, file_id=ids["/photos"], share_with_email=BOB)
    cluster.files.ShareFile(share, timeout=CALL_S)
    return Drive(alice, bob, ids)


@pytest.fixture
def alice(drive: Drive, tmp_path: Path) -> ShellUser:
    person = ShellUser(drive.alice.cluster, tmp_path)
    person.use_session(drive.alice)
    return person


@pytest.fixture
def bob(drive: Drive, tmp_path: Path) -> ShellUser:
    folder = tmp_path / "bob"
    folder.mkdir()
    person = ShellUser(drive.bob.cluster, folder)
    person.use_session(drive.bob)
    return person


def run_json(person: ShellUser, *words: str) -> Any:
    return json.loads(person.run_in_process(*words))


@pytest.mark.parametrize("options", [ListOptions(), ListOptions(is_long=True, with_trash=True)])
def test_ls_resolves_and_lists_folder_in_one_request(
    drive: Drive, options: ListOptions, capsys: pytest.CaptureFixture[str]
) -> None:
    with Gateway(drive.alice.cluster.address) as gateway:
        listing = FolderLister(Places(Session(gateway, drive.alice.token), WorkingFolder()), options)
        listing.show(["/photos"])
        assert "cat.jpg" in capsys.readouterr().out
        assert [entry["name"] for entry in listing.facts(["/photos/2026"])] == ["beach.jpg"]
        assert gateway.answers == 2


def test_script_keeps_current_folder_between_lines(alice: ShellUser) -> None:
    output = alice.script("pwd", "cd photos/2026", "pwd", "ls", "cd ..", "pwd", "cd", "pwd", "cd -", "cd -")
    assert re.findall(r"^/.*$", output, re.MULTILINE) == ["/", "/photos/2026", "/photos", "/", "/photos", "/"]
    assert "beach.jpg" in output


def test_script_error_includes_line_number(alice: ShellUser) -> None:
    output = alice.run_in_process(said="# look\n\ncd photos\nls nowhere\npwd\n", exit_code=Exit.NOT_FOUND)
    assert "line 4: /photos/nowhere doesn't exist." in output
    assert "/photos\n" not in output
    assert "cat.jpg is a file" in alice.run_in_process("cd", "/photos/cat.jpg", exit_code=Exit.USAGE)


def test_ls_shows_size_date_id_and_name_with_folders_first(alice: ShellUser, drive: Drive) -> None:
    output = alice.shell("ls")
    assert re.match(r" *Size +Modified +ID +Name\n", output)
    assert re.search(rf"1 file +\S+ \S+ +{drive.ids['/photos']} +photos/\n", output)
    assert re.search(rf"8 B +\S+ \S+ +{drive.ids['/notes.txt']} +notes\.txt\n", output)
    assert output.index("photos/") < output.index(ODD_NAME) < output.index("notes.txt")
    assert alice.shell("list") == output


def test_long_listing_shows_versions_and_sharing(alice: ShellUser, bob: ShellUser) -> None:
    output = alice.run_in_process("ls", "-l", "/", "/photos")
    assert re.search(r"yes +[0-9a-f]{32} +photos/", output)
    assert re.search(r" 2 +[0-9a-f]{32} +cat\.jpg", output)
    assert "/:\n" in output
    assert "\n\n/photos:\n" in output


def test_recursive_ls_tree_and_find_include_subfolders(alice: ShellUser) -> None:
    output = alice.script_in_process(
        "ls -R photos", "tree photos", "tree -d -L 1", "cd photos", "find BEACH", "find . --larger 4k"
    )
    assert "/photos:\n" in output
    assert "\n/photos/2026:\n" in output
    assert "/photos\n├── 2026/\n│   └── beach.jpg\n└── cat.jpg\n\n1 folder, 2 files\n" in output
    assert "/\n├── many/\n└── photos/\n\n2 folders\n" in output
    assert output.endswith("2026/beach.jpg\n2026/beach.jpg\n")


def test_wildcards_expand_and_literal_name_takes_precedence(alice: ShellUser, drive: Drive) -> None:
    output = alice.script("ls photos/*.jpg", "ls */2026/b*", "cat *otes.txt", f'cat "{ODD_NAME}"', "ls many/000[12]")
    assert "photos/cat.jpg\n" in output
    assert "photos/2026/beach.jpg\n" in output
    assert "grüße\nodd\n" in output
    assert output.endswith("/many/0001:\nThis folder is empty.\n\n/many/0002:\nThis folder is empty.\n")
    drive.alice.upload("[n]otes.txt", b"brackets")
    assert alice.shell("cat", "[n]otes.txt") == "brackets"
    assert "No files or folders match nothing*." in alice.shell("ls", "nothing*", exit_code=Exit.NOT_FOUND)


def test_stat_shows_details_by_path_and_by_id(alice: ShellUser, drive: Drive) -> None:
    output = alice.run_in_process("stat", "/photos/cat.jpg", drive.ids["/photos"])
    for line in (
        r"Path +/photos/cat.jpg",
        "Size +5 B",
        "Type +image/jpeg",
        "Version +2",
        "Checksum +blake3:[0-9a-f]{64}",
    ):
        assert re.search(f"^{line}$", output, re.MULTILINE)
    assert re.search(rf"^Path +/photos\n(.*\n)*Shared with +{BOB} can view$", output, re.MULTILINE)
    assert re.search(rf"^Shared with +{BOB} can view, inherited from /photos$", output, re.MULTILINE)


def test_stat_continues_after_missing_path(alice: ShellUser) -> None:
    output = alice.run_in_process("stat", "nowhere", "/notes.txt", exit_code=Exit.NOT_FOUND)
    assert "/nowhere doesn't exist." in output
    assert "Path         /notes.txt" in output
    assert "1 of 2 couldn't be found." in output


def test_cd_ls_and_find_work_in_shared_folders(bob: ShellUser) -> None:
    output = bob.script(
        "ls shared:", f"cd shared:{ALICE}", "ls", "cd photos/2026", "pwd", "ls", "find cat", "cd /", "find"
    )
    assert f"Name\n{ALICE}/\n" in output
    assert f"shared:{ALICE}/photos/2026\n" in output
    assert "beach.jpg\n" in output
    assert "cat.jpg" not in output
    output = bob.script(f"find shared:{ALICE}/photos cat", f"cat shared:{ALICE}/*/cat.jpg", "tree shared:")
    assert f"shared:{ALICE}/photos/cat.jpg\nmeow!" in output
    assert "└── beach.jpg" in output
    output = bob.shell("ls", f"shared:{ALICE}/nothing", exit_code=Exit.NOT_FOUND)
    assert f"shared:{ALICE}/nothing doesn't exist" in output
    bob.shell("ls", "shared:carol@example.org", exit_code=Exit.NOT_FOUND)


def test_find_words_matches_folder_names_and_includes_shares(cluster: LocalCluster, tmp_path: Path) -> None:
    owner, member = cluster.enroll("owner@example.org"), cluster.enroll("member@example.org")
    for user in (owner, member):
        user.upload("Lease.docx", b"", folder=user.mkdir("2026"))
    owner.share(owner.resolve("/2026").folder.folder_id, member.email)
    member.answer(owner.email)
    shell = ShellUser(cluster, tmp_path)
    shell.use_session(member)

    def find(*options: str) -> set[str]:
        return {entry["path"] for entry in run_json(shell, "find", "--json", *options)}

    assert find("--words", "LEASE", "2026") == {"/2026/Lease.docx", f"shared:{owner.email}/2026/Lease.docx"}
    assert find("/2026", "--words", "lease") == find("--type", "document") == {"/2026/Lease.docx"}
    assert find("--words", "lease", "--older", "2020-01-01") == set()
    # Without --words, scripts still get only the names that contain the text.
    assert find("2026") == {"/2026"}


def test_json_output_is_one_complete_document(alice: ShellUser, drive: Drive) -> None:
    listed = {entry["path"]: entry for entry in run_json(alice, "ls", "-R", "--json", "/photos")}
    assert set(listed) == {"/photos/2026", "/photos/cat.jpg", "/photos/2026/beach.jpg"}
    beach = listed["/photos/2026/beach.jpg"]
    assert (beach["kind"], beach["size"], beach["version"], beach["id"]) == (
        "file",
        5000,
        1,
        drive.ids["/photos/2026/beach.jpg"],
    )
    assert (listed["/photos/2026"]["kind"], listed["/photos/2026"]["size"]) == ("folder", None)
    assert [share["email"] for share in run_json(alice, "stat", "--json", "/photos")[0]["shared_with"]] == [BOB]
    assert run_json(alice, "find", "--json", "--type", "image", "--newer", "1h", "cat")[0]["path"] == "/photos/cat.jpg"
    assert run_json(alice, "find", "--json", "nothing like it") == []
    assert [entry["depth"] for entry in run_json(alice, "tree", "--json", "photos")] == [1, 2, 1]


def test_ls_lists_every_page_of_large_folder(alice: ShellUser) -> None:
    assert [entry["name"] for entry in run_json(alice, "ls", "--json", "many")] == [f"{n:04}" for n in range(MANY)]
    assert len(alice.run_in_process("ls", "many").splitlines()) == 1 + MANY


def test_du_and_storage_totals_add_up(alice: ShellUser) -> None:
    sums = {entry["path"]: entry for entry in run_json(alice, "du", "--json", "-d", "2", "photos")}
    assert sums["/photos/2026"] == {"path": "/photos/2026", "size": 5000, "files": 1}
    assert sums["/photos"] == {"path": "/photos", "size": 5005, "files": 2}
    assert re.search(r"4\.9 KB +2 files +/photos\n", alice.run_in_process("du", "-d", "0", "photos"))
    storage = run_json(alice, "storage", "--json")
    parts = ("live_bytes", "version_bytes", "trash_bytes", "reserved_bytes")
    assert storage["used_bytes"] == sum(storage[part] for part in parts)
    assert storage["version_bytes"] == len("meow")
    assert sum(storage["by_type"].values()) == storage["used_bytes"]
    assert "previous versions" in alice.run_in_process("storage")


def test_history_lists_newest_first_up_to_limit(alice: ShellUser, bob: ShellUser) -> None:
    events = run_json(alice, "history", "--json", "-n", "1005")
    assert len(events) == 1005
    assert [entry["time"] for entry in events] == sorted((entry["time"] for entry in events), reverse=True)
    assert any(BOB in json.dumps(entry) for entry in run_json(alice, "history", "--json"))
    assert len(alice.run_in_process("history", "-n", "3").splitlines()) == 4


def test_cat_pipes_exact_bytes_but_does_not_print_binary_to_terminal(alice: ShellUser) -> None:
    assert alice.output("cat", "/photos/2026/beach.jpg", "/notes.txt") == b"\xff" * 5000 + "grüße\n".encode()
    terminal = alice.terminal("cat", "/photos/2026/beach.jpg")
    terminal.expect("isn't plain text")
    assert terminal.wait_for_exit() == Exit.USAGE
    terminal = alice.terminal("cat", "/notes.txt")
    terminal.expect("grüße")
    assert terminal.wait_for_exit() == Exit.OK
    assert "is a folder" in alice.shell("cat", "/photos", exit_code=Exit.USAGE)


def test_tab_completes_paths_commands_and_options(alice: ShellUser) -> None:
    screen = TerminalScreen(alice.terminal())
    screen.wait(f"{ALICE} />")
    screen.type("cat it\t", r"cat it\'s\ b\ c.txt")
    screen.enter("\nodd\n")
    screen.type('cat "it\t', 'cat "it\'s b c.txt"')
    screen.enter("\nodd\n")
    screen.type("cd pho\t", "cd photos/")
    screen.type("\t", "cd photos/2026/")
    screen.enter(f"{ALICE} /photos/2026>")
    screen.type("cat ../c\t", "cat ../cat.jpg")
    screen.enter("meow!")
    screen.type("find --la\t", "find --larger")
    screen.type("1 --ty\t", "--larger 1 --type")
    screen.type("im\t", "--type image")
    screen.enter("beach.jpg")
    screen.type("hel\t", "help")
    screen.type("fi\t", "help find")
    screen.enter("examples:")
    screen.type("fnd", "fnd")
    screen.enter("did you mean find")
    assert screen.terminal.send_eof_and_wait() == Exit.OK


def test_tab_lists_candidates(alice: ShellUser, bob: ShellUser) -> None:
    screen = TerminalScreen(bob.terminal())
    screen.wait(f"{BOB} />")
    screen.type("cd shared:\t", f"cd shared:{ALICE}/")
    screen.type("\t", f"cd shared:{ALICE}/photos/")
    screen.enter(f"{BOB} shared:{ALICE}/photos>")
    screen.terminal.send("cat \t")
    screen.wait("2026/")
    screen.wait("cat.jpg")
    screen.type("\x03", "photos>")
    screen.terminal.send("sha\t")
    screen.wait("List items shared with you.")
    screen.type("\x03", "photos>")
    screen.terminal.send("ls -\t")
    screen.wait("also list all subfolders")
    screen.type("\x03", "photos>")
    assert screen.terminal.send_eof_and_wait() == Exit.OK


def test_command_history_is_saved_in_private_file_and_skips_non_commands(alice: ShellUser) -> None:
    screen = TerminalScreen(alice.terminal())
    screen.wait(f"{ALICE} />")
    for line, expected in (("pwd", "\n/\n"), ("123456", "Unknown command 123456"), (" ls /photos", "2026/")):
        screen.type(line, line)
        screen.enter(expected)
    assert screen.terminal.send_eof_and_wait() == Exit.OK
    history_file = alice.folder / "home" / ".config" / "cloudgrpc" / "shell_history"
    assert history_file.stat().st_mode & 0o777 == 0o600
    assert history_file.read_text() == "pwd\n"
    screen = TerminalScreen(alice.terminal())
    screen.wait(f"{ALICE} />")
    screen.type("\x1b[A", "pwd")
    screen.enter("\n/\n")
    assert screen.terminal.send_eof_and_wait() == Exit.OK


def test_tab_is_silent_when_gateway_is_down(alice: ShellUser) -> None:
    alice.cluster.stop_gateway()
    try:
        screen = TerminalScreen(alice.terminal())
        screen.wait(f"{ALICE} />")
        screen.type("ls pho\t", "ls pho")
        screen.type("tos", "ls photos")
        assert len(screen.text.splitlines()) == 3  # the greeting and the prompt; completion printed nothing
        screen.enter("Can't reach a gateway")
        assert screen.terminal.send_eof_and_wait() == Exit.OK
    finally:
        alice.cluster.start_gateway()
