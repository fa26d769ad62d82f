"""Real S3 programs use a drive through a proxy with TLS: the manual's nginx, and Caddy as `setup` configures it."""

from __future__ import annotations

import hashlib
import io
import json
import os
import shutil
import tarfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from dataclasses import replace
from functools import partial
from urllib.parse import urlsplit

import pytest
import requests

from support.clients.file_transfers import content, limit_quota, new_user
from support.clients.mounts import run
from support.clients.s3_client import S3Client
from support.clients.s3_programs import ProgramError, S3Programs
from support.clusters.settings import UNLIMITED
from support.clusters.tls_cluster import TlsCluster
from support.processes.installed_programs import NEWER_RCLONE, S3_PROGRAMS
from support.servers import caddy
from support.servers.reverse_proxies import proxy_settings, run_proxy
from support.servers.tcp_proxy import TcpProxy

pytestmark = pytest.mark.slow

NAMES = [
    *("a b+c.txt", "100% & more?#=;.txt", "%2F%20", "Santé/日本語 🎉.txt", "quotes '\"<>", "~!$()*,:@[]^`{|}"),
    *("a.b/c", "a/b/c", ".hidden", "two  spaces", " spaces around ", "dot.", "back\\slash"),
]
# Above the 8 MiB at which boto3 and the AWS CLI start to upload in parts.
LARGE = content(17 << 20)
# The manual's limit is 50 MiB.
RCLONE_PARTS = "--s3-upload-cutoff=8M", "--s3-copy-cutoff=8M"
RCLONES = pytest.mark.parametrize("program", [NEWER_RCLONE, "rclone"], ids=["new", "debian"])
RESTICS = pytest.mark.parametrize("program", [f"{S3_PROGRAMS}/bin/restic", "restic"], ids=["new", "debian"])

# Each of these uploads the file "large" as the object "data/large".
UPLOADS = {
    "boto3": lambda programs: programs.upload_with_boto3("large", "data", "large"),
    "aws": lambda programs: programs.aws("s3", "cp", "large", "s3://data/large"),
    "rclone": lambda programs: programs.rclone(NEWER_RCLONE, "copy", "large", "drive:data"),
    "rclone in parts": lambda programs: programs.rclone(NEWER_RCLONE, "copy", "large", "drive:data", *RCLONE_PARTS),
    "debian's rclone": lambda programs: programs.rclone("rclone", "copy", "large", "drive:data"),
    "duckdb": lambda programs: programs.duckdb(
        "COPY (SELECT content FROM read_blob('large')) TO 's3://data/large' (FORMAT blob)"
    ),
}
# What a program prints about each problem. DuckDB only shows the status.
ERRORS = {"full": "is available|code 507", "read only": "is read-only|code 403", "conflict": "is a folder|code 409"}


@pytest.fixture(scope="module", params=["sqlite", "postgres"])
def site(request, tmp_path_factory):
    """A cluster with the production defaults and its proxy, which is nginx for SQLite and Caddy for PostgreSQL."""
    with ExitStack() as stack:
        database = None
        if request.param == "postgres":
            postgres = request.getfixturevalue("postgres")
            database = postgres.fresh_database(template=request.getfixturevalue("migrated_postgres"))
            stack.callback(postgres.drop, database)
        uses_caddy = database is not None
        settings = (caddy.proxied() if uses_caddy else proxy_settings()) | UNLIMITED | {"capacity_gb": 200}
        cluster = TlsCluster(tmp_path_factory.mktemp("site"), nodes=2, database=database, production=True, **settings)
        stack.enter_context(closing(cluster)).start()
        yield cluster, stack.enter_context(caddy.in_front_of(cluster) if uses_caddy else run_proxy("nginx", cluster))


@pytest.fixture
def s3(site):
    """A client that bypasses the proxy, for a new user with an empty bucket called "data"."""
    cluster, _ = site
    client = S3Client(new_user(cluster), "data")
    client.create_bucket()
    return client


@pytest.fixture
def programs(site, s3, tmp_path):
    _, proxy = site
    return S3Programs(proxy.url, proxy.ca, s3.credentials, tmp_path)


@pytest.fixture
def files(tmp_path):
    """The contents of the local folder "source", by path."""
    contents = {name: name.encode() for name in NAMES} | {"empty": b"", "large": LARGE}
    for name, data in contents.items():
        path = tmp_path / "source" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)
        # S3 dates are whole seconds, so the AWS CLI sends a file again if it was written and uploaded in the same one.
        saved_at = path.stat().st_mtime - 60
        os.utime(path, (saved_at, saved_at))
    return contents


def read_folder(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def kill_gateway_during(upload, programs, cluster, check_stored):
    """Kill and restart the gateway while an upload is held after 3 MiB. Return once the program has succeeded."""
    with ThreadPoolExecutor() as pool, TcpProxy(urlsplit(programs.url).port) as network:
        network.up.hold_after(3 << 20)
        running = pool.submit(upload, replace(programs, url=f"https://{network.address}"))
        network.up.wait_held()
        # Hold the retries too, or the program could use them all up before the gateway is back.
        network.up.hold_after(0)
        cluster.kill_gateway()
        cluster.start_gateway()
        check_stored()
        network.up.release()
        running.result()


@RCLONES
def test_rclone_syncs_copies_moves_and_deletes(programs, s3, files, tmp_path, program):
    def rclone(*words):
        return programs.rclone(program, *words, *RCLONE_PARTS, "--retries=1", "--low-level-retries=1")

    rclone("sync", "source", "drive:data/first")
    assert s3.list_keys() == sorted(f"first/{name}" for name in files)
    rclone("copy", "drive:data/first", "drive:data/copied")
    rclone("move", "drive:data/copied", "drive:other/moved")
    rclone("check", "source", "drive:other/moved")
    rclone("sync", "drive:other/moved", "restored")
    assert read_folder(tmp_path / "restored") == files

    (tmp_path / "source/a/b/c").unlink()
    (tmp_path / "source/dot.").write_bytes(b"DOT.")
    (tmp_path / "source/large").touch()
    rclone("sync", "source", "drive:data/first")
    rclone("check", "--download", "source", "drive:data/first")
    rclone("purge", "drive:other")
    rclone("delete", "drive:data")
    assert (rclone("lsf", "drive:"), s3.list_keys()) == ("data/\n", [])


def test_aws_cli_syncs_copies_moves_and_deletes(programs, s3, files, tmp_path):
    programs.aws("s3", "sync", "source", "s3://data/first")
    assert s3.list_keys() == sorted(f"first/{name}" for name in files)
    assert programs.aws("s3", "sync", "source", "s3://data/first") == ""
    programs.aws("s3", "mb", "s3://other")
    programs.aws("s3", "cp", "--recursive", "s3://data/first", "s3://data/copied")
    programs.aws("s3", "mv", "--recursive", "s3://data/copied", "s3://other/moved")
    programs.aws("s3", "sync", "s3://other/moved", "restored")
    assert read_folder(tmp_path / "restored") == files

    (tmp_path / "source/a/b/c").unlink()
    programs.aws("s3", "sync", "--delete", "source", "s3://data/first")
    assert s3.list_keys() == sorted(f"first/{name}" for name in files.keys() - {"a/b/c"})
    programs.aws("s3", "rb", "--force", "s3://other")
    assert programs.aws("s3", "ls").split()[2:] == ["data"]


def test_boto3_uploads_copies_downloads_and_deletes(programs, s3, files, tmp_path):
    script = """if True:
        import boto3, pathlib, sys
        bucket = boto3.resource("s3").Bucket("data")
        for name in sys.argv[1:]:
            bucket.upload_file(f"source/{name}", f"first/{name}")
            bucket.copy({"Bucket": "data", "Key": f"first/{name}"}, f"copied/{name}")
        bucket.objects.filter(Prefix="first/").delete()
        for item in bucket.objects.all():
            pathlib.Path(item.key).parent.mkdir(parents=True, exist_ok=True)
            bucket.download_file(item.key, item.key)
    """
    programs.python(script, *files)
    assert read_folder(tmp_path / "copied") == files
    assert s3.list_keys() == sorted(f"copied/{name}" for name in files)


def test_duckdb_queries_partitioned_parquet_files(programs, s3):
    rows = programs.duckdb("""
        CREATE TABLE sales AS
            SELECT range AS id, ['Yaoundé', 'a b+c', '50%/='][range % 3 + 1] AS city, md5(range::TEXT) AS note
            FROM range(90000);
        COPY sales TO 's3://data/sales' (FORMAT parquet, PARTITION_BY city);
        CREATE VIEW stored AS SELECT id, city, note FROM 's3://data/sales/*/*.parquet';
        SELECT count(*), count(DISTINCT city) FROM (FROM stored INTERSECT FROM sales);
        SELECT count(*) FROM 's3://data/**/*.parquet' WHERE city = 'Yaoundé';
    """)
    assert rows.split() == ["90000,3", "30000"]
    assert len(s3.list_keys()) == 3


def test_mc_mirrors_with_attributes_and_shares(programs, s3, files, tmp_path):
    (tmp_path / "source/large").chmod(0o600)
    programs.mc("mirror", "--preserve", "source", "drive/data/first")
    assert s3.list_keys() == sorted(f"first/{name}" for name in files)
    programs.mc("mirror", "--preserve", "drive/data/first", "restored")
    assert read_folder(tmp_path / "restored") == files
    assert (tmp_path / "restored/large").stat().st_mode & 0o777 == 0o600
    shared = json.loads(programs.mc("share", "download", "--json", "drive/data/first/a b+c.txt"))
    assert requests.get(shared["share"], verify=programs.ca).content == b"a b+c.txt"


def test_s3fs_keeps_a_git_repository_whole(programs, s3, tmp_path):
    git = partial(run, tmp_path, "git", "-c", "user.name=Test", "-c", "user.email=test@example.org")
    git("init", "--template=", "project")
    (tmp_path / "project/notes.txt").write_text("first")
    git("-C", "project", "add", ".")
    git("-C", "project", "commit", "-m", "First")
    git("-C", "project", "gc")  # leaves refs/ with only empty folders, without which it isn't a repository
    with programs.s3fs("data") as mounted:
        run(tmp_path, "cp", "-a", "project", mounted)
    with programs.s3fs("data") as mounted:
        run(tmp_path, "cp", "-a", mounted / "project", "restored")
        run(tmp_path, "rm", "-r", mounted / "project")
    git("-C", "restored", "fsck")
    assert git("-C", "restored", "show", "HEAD:notes.txt") == "first"
    assert s3.list_keys() == []


def test_pyarrow_lists_new_folder_and_replaces_dataset_with_file(programs):
    script = """if True:
        import os, pyarrow, pyarrow.fs, pyarrow.parquet as parquet
        fs = pyarrow.fs.S3FileSystem(
            access_key=os.environ["AWS_ACCESS_KEY_ID"], secret_key=os.environ["AWS_SECRET_ACCESS_KEY"],
            endpoint_override=os.environ["AWS_ENDPOINT_URL"], region="us-east-1",
        )
        fs.create_dir("data/new")
        print(fs.get_file_info(pyarrow.fs.FileSelector("data/new")))
        table = pyarrow.table({"city": ["Yaoundé", "Douala", "Douala"], "sales": [1, 2, 3]})
        parquet.write_to_dataset(table, "data/t.parquet", ["city"], filesystem=fs)
        print(sorted(parquet.read_table("data/t.parquet", filesystem=fs)["sales"].to_pylist()))
        fs.delete_dir("data/t.parquet")
        parquet.write_table(table, "data/t.parquet", filesystem=fs)
        print(parquet.read_table("data/t.parquet", filesystem=fs) == table)
    """
    assert programs.python_with_tools(script).splitlines() == ["[]", "[1, 2, 3]", "True"]


def test_django_serves_uploads_through_presigned_urls(programs):
    script = """if True:
        import django.conf, django.core.files.base, os, storages.backends.s3
        django.conf.settings.configure()
        storage = storages.backends.s3.S3Storage(bucket_name="data", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
        name = storage.save("media/été 1.png", django.core.files.base.ContentFile(b"picture"))
        assert storage.listdir("media") == ([], ["été 1.png"]) and storage.open(name).read() == b"picture"
        print(storage.url(name))
    """
    response = requests.get(programs.python_with_tools(script).strip(), verify=programs.ca)
    assert (response.content, response.headers["Content-Type"]) == (b"picture", "image/png")


def test_opentofu_keeps_encrypted_state_with_a_lock(programs, s3, tmp_path):
    backend = {"bucket": "data", "key": "state", "region": "us-east-1", "endpoints": {"s3": programs.url}}
    backend |= dict.fromkeys(["encrypt", "use_lockfile", "use_path_style"], True)
    backend |= dict.fromkeys(["skip_credentials_validation", "skip_requesting_account_id"], True)
    project = {"terraform": {"backend": {"s3": backend}}, "output": {"name": {"value": "kept"}}}
    (tmp_path / "main.tf.json").write_text(json.dumps(project))
    programs.tofu("init")
    programs.tofu("apply", "-auto-approve")
    shutil.rmtree(tmp_path / ".terraform")
    programs.tofu("init")
    assert programs.tofu("output").strip() == 'name = "kept"'
    s3.put("state.tflock", b"{}")
    with pytest.raises(ProgramError, match="Error acquiring the state lock"):
        programs.tofu("apply", "-auto-approve")


def test_docker_registry_serves_an_image_through_presigned_urls(programs, tmp_path):
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w") as archive:
        member = tarfile.TarInfo("large")
        member.size = len(LARGE)
        archive.addfile(member, io.BytesIO(LARGE))
    (tmp_path / "layer.tar").write_bytes(layer.getvalue())
    with programs.registry("data") as address:
        programs.skopeo("copy", "--dest-tls-verify=false", "tarball:layer.tar", f"docker://{address}/app:1")
    with programs.registry("data") as address:
        programs.skopeo(
            "copy", "--src-tls-verify=false", "--dest-decompress", f"docker://{address}/app:1", "dir:pulled"
        )
    assert (tmp_path / "pulled" / hashlib.sha256(layer.getvalue()).hexdigest()).read_bytes() == layer.getvalue()


@RESTICS
def test_restic_backup_survives_killed_gateway_and_prune(site, programs, files, tmp_path, program):
    restic = partial(programs.restic, program, "backups")
    restic("init")
    kill_gateway_during(lambda held: held.restic(program, "backups", "backup", "source"), programs, site[0], list)
    restic("check", "--read-data")
    (tmp_path / "source/large").write_bytes(LARGE[: 9 << 20])
    restic("backup", "source")
    restic("forget", "--keep-last=1", "--prune")
    restic("check", "--read-data")
    restic("restore", "latest", "--target=restored")
    assert read_folder(tmp_path / "restored/source") == files | {"large": LARGE[: 9 << 20]}


@RESTICS
@pytest.mark.parametrize("is_expired", [False, True], ids=["full", "expired"])
def test_restic_restores_and_prunes_on_a_full_drive(s3, programs, files, tmp_path, program, is_expired):
    backup = S3Client(s3.user, for_backups=True)
    restic = partial(replace(programs, credentials=backup.credentials).restic, program, "backups")
    restic("init")
    restic("backup", "source")
    (tmp_path / "source/large").write_bytes(b"smaller")
    restic("backup", "source")
    full_bytes = s3.user.storage().used_bytes
    limit_quota(s3.user, 0 if is_expired else full_bytes)

    restic("restore", "latest", "--target=restored")
    assert read_folder(tmp_path / "restored/source") == files | {"large": b"smaller"}
    restic("forget", "--keep-last=1", "--prune", "--max-repack-size=0")
    assert s3.user.storage().used_bytes < full_bytes
    restic("prune")
    restic("check", "--read-data")


@pytest.mark.parametrize("name", UPLOADS)
def test_killed_gateway_keeps_stored_object_and_upload_is_retried(site, programs, s3, tmp_path, name):
    cluster, _ = site
    s3.put("large", b"the old content")
    (tmp_path / "large").write_bytes(LARGE)

    def check_stored():
        assert s3.read("large") == b"the old content"

    kill_gateway_during(UPLOADS[name], programs, cluster, check_stored)
    assert s3.read("large") == LARGE


@pytest.mark.parametrize("name", UPLOADS)
@pytest.mark.parametrize("problem", ERRORS)
def test_rejected_upload_is_reported_and_keeps_stored_object(site, programs, s3, tmp_path, name, problem):
    cluster, _ = site
    key = "large/inside" if problem == "conflict" else "large"
    s3.put(key, b"the old content")
    (tmp_path / "large").write_bytes(LARGE)
    if problem == "full":
        cluster.change(f"UPDATE account SET quota_bytes = 1000 WHERE email = '{s3.user.email}'")
    if problem == "read only":
        programs = replace(programs, credentials=S3Client(s3.user, read_only=True).credentials)
    with pytest.raises(ProgramError, match=ERRORS[problem]):
        UPLOADS[name](programs)
    assert (s3.list_keys(), s3.read(key)) == ([key], b"the old content")


def test_bucket_can_be_named_like_a_route(programs):
    script = """if True:
        import boto3, botocore.config, sys
        s3 = boto3.client("s3", config=botocore.config.Config(retries={"total_max_attempts": 1}))
        for path in sys.argv[1:]:
            bucket, key = path.split("/", 1)
            try:
                s3.create_bucket(Bucket=bucket)
                s3.put_object(Bucket=bucket, Key=key, Body=path)
                (listed,) = s3.list_objects_v2(Bucket=bucket)["Contents"]
                print(s3.get_object(Bucket=bucket, Key=listed["Key"])["Body"].read().decode())
            except Exception as error:
                print(error)
    """
    paths = [
        *("dav/a", "remote.php/direct/a", "api/a", "static/app.js", "healthz/a", "metrics/a", "program/a", "admin/a"),
        *(
            "unsubscribe/a",
            "forwarder/a",
            "webhooks/campay",
            "cloudstorage.example.org/a",
            "grpc.logs/a",
            "status.php/a",
        ),
    ]
    assert programs.python(script, *paths).splitlines() == paths
