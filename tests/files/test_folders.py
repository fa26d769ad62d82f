"""Test folders over gRPC: nesting, names, paths, and listings with and without pagination."""

from __future__ import annotations

import base64
import json
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from typing import TYPE_CHECKING, Any

import grpc
import pytest

from cloudgrpc.pb import cloud_storage_pb2 as pb
from support.clients.file_transfers import assert_nothing_stored, get_root_id
from support.clients.grpc_user import CALL_S, GrpcUser, rejected

if TYPE_CHECKING:
    from collections.abc import Iterator


def test_nested_folders_are_listed_and_resolved_by_path(user: GrpcUser) -> None:
    photos = user.mkdir("photos")
    summer = user.mkdir("été 2026", photos)
    file_id = user.upload("a.jpg", b"jpg", folder=summer).file_id
    assert [folder.folder_name for folder in user.ls().folders] == ["photos"]
    assert [(folder.folder_name, folder.file_count) for folder in user.ls(photos).folders] == [("été 2026", 1)]
    assert user.resolve("/photos/été 2026/a.jpg").file.file_id == file_id
    assert user.resolve("//photos///été 2026/").folder.folder_id == summer
    for root in ("/", ""):
        assert user.resolve(root).folder.folder_name == ""


@pytest.mark.parametrize("path", ["/nothing", "/photos/nothing", "/photos/a.jpg/b", "/Photos", "/photos/A.jpg"])
def test_nonexistent_path_returns_not_found(photographer: GrpcUser, path: str) -> None:
    with rejected("NOT_FOUND", "not_found"):
        photographer.resolve(path)


@pytest.fixture(scope="module")
def photographer(zoe: GrpcUser) -> GrpcUser:
    zoe.upload("a.jpg", b"jpg", folder=zoe.mkdir("photos"))
    return zoe


@pytest.mark.parametrize("path", ["photos", "/..", "/photos/../photos", "/.", "/a\0b", "/" + "x" * 256, "/x" * 5000])
def test_invalid_path_is_rejected(zoe: GrpcUser, path: str) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        zoe.resolve(path)
    assert str(errors[0]).startswith("path:")


def test_names_are_unique_within_folder(user: GrpcUser) -> None:
    photos = user.mkdir("photos")
    user.upload("notes", b"x")
    for taken in ("photos", "notes"):
        with rejected("ALREADY_EXISTS", "name_taken"):
            user.mkdir(taken)
    with assert_nothing_stored(user), rejected("ALREADY_EXISTS", "name_taken"):
        user.upload("photos", b"x")
    assert user.mkdir("photos", photos), "in another folder it is free"
    user.mkdir("caf\u00e9")
    with rejected("ALREADY_EXISTS", "name_taken"):
        user.mkdir("cafe\u0301")


@pytest.mark.both_databases
def test_concurrent_mkdir_with_same_name_creates_one_folder(anna: GrpcUser) -> None:
    def make(_: int) -> str:
        with suppress(grpc.RpcError):
            return anna.mkdir("twin")
        return ""

    with ThreadPoolExecutor(8) as pool:
        created = [folder_id for folder_id in pool.map(make, range(8)) if folder_id]
    assert created == [folder.folder_id for folder in anna.ls().folders]


def test_paged_listing_matches_full_listing_in_order(user: GrpcUser) -> None:
    for number in range(4):
        user.mkdir(f"folder {number}")
        user.upload(f"file {number}", b"")
    unpaged = user.ls()
    assert not unpaged.next_page_token
    for page_size in (1, 3, 8, 100):
        entries = [entry for page in iter_pages(user, page_size) for entry in (*page.folders, *page.files)]
        assert entries == [*unpaged.folders, *unpaged.files], page_size


BAD_TOKENS = ["x", "%%%", "é", base64.urlsafe_b64encode(b"[1,2,3]").decode(), "\0", "W10=", "W" * 100_000]
BAD_TOKENS += [base64.urlsafe_b64encode(b"[" * 50_000).decode(), base64.urlsafe_b64encode(b'["a","b"]').decode()]
BAD_TOKENS += [base64.urlsafe_b64encode(json.dumps(["file", odd, "x"]).encode()).decode() for odd in ("\ud800", "\0")]


@pytest.mark.parametrize("token", BAD_TOKENS, ids=range(len(BAD_TOKENS)))
def test_invalid_page_token_is_rejected(zoe: GrpcUser, token: str) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        list_files(zoe, page_size=1, page_token=token)
    assert str(errors[0]).startswith("page_token:")


@pytest.mark.parametrize("page_size", [-1, 10_001, -(2**31), 2**31 - 1])
def test_out_of_range_page_size_is_rejected(zoe: GrpcUser, page_size: int) -> None:
    with rejected("INVALID_ARGUMENT", "invalid_field") as errors:
        list_files(zoe, page_size=page_size)
    assert str(errors[0]).startswith("page_size:")


@pytest.mark.release
def test_listing_too_long_for_one_response_requires_paging(user: GrpcUser) -> None:
    names = [f"{number:0255}" for number in range(11_500)]
    folders = [(f"{user.user_id[:16]}{number:016x}", name, name) for number, name in enumerate(names)]
    with closing(sqlite3.connect(user.cluster.data / "metadata.sqlite3", timeout=10)) as connection, connection:
        columns = "entry_id, account_id, parent_id, name, name_key, kind, created_at, modified_at"
        values = f"?, '{user.user_id}', '{get_root_id(user)}', ?, ?, 'folder', 1, 1"
        connection.executemany(f"INSERT INTO entry ({columns}) VALUES ({values})", folders)
    with rejected("RESOURCE_EXHAUSTED", "list_too_long"):
        user.ls()
    assert [folder.folder_name for page in iter_pages(user, 10_000) for folder in page.folders] == names


def list_files(user: GrpcUser, **fields: Any) -> pb.ListFilesResponse:
    return user.cluster.files.ListFiles(pb.ListFilesRequest(session_token=user.token, **fields), timeout=CALL_S)


def iter_pages(user: GrpcUser, page_size: int) -> Iterator[pb.ListFilesResponse]:
    token = ""
    while True:
        page = list_files(user, page_size=page_size, page_token=token)
        yield page
        assert len(page.files) + len(page.folders) <= page_size
        token = page.next_page_token
        if not token:
            return
