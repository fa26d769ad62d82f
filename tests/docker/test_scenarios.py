"""Follow the manual's Docker instructions on a real engine. The scenarios share a file because they can't overlap."""

from __future__ import annotations

import json
import os
import re
import resource
import shutil
import subprocess

import pytest
from playwright.sync_api import expect

from cloudgrpc.gateway.meta import schema_steps
from support.clients.browser_tab import BrowserTab, launch_browser
from support.faults.namespaces import HOME_ADDRESS
from support.files import printed_pages
from support.files.media_files import DOUALA, jpeg
from support.files.word_files import build_doc
from support.processes.dialogue import run_dialogue
from support.processes.program import ROOT
from support.releases.executable import RELEASE_0_6_0
from support.releases.next_version import add_next_migration, copy_source
from support.runs.waiting import wait_until
from support.servers import docker_cache
from support.servers.compose_project import EMAIL, PATIENCE_S, ComposeProject
from support.servers.docker_engine import run_engine
from support.servers.family import SIGN_IN_LINK, create_key, take_photo, upload_via_web_app
from support.servers.smtp import SelfSignedCertificate
from support.servers.web_tunnel import TUNNEL_ADDRESS, WebTunnel

pytestmark = [pytest.mark.release, pytest.mark.on_disk, pytest.mark.timeout(3000)]

HOME_URL = f"http://{HOME_ADDRESS}:8080"
USER_ID = 1234
LATER_USER_ID = 1026
OTHER_APP_ID = 999
MEDIA_GROUP_ID = 44
DOMAIN = "drive.example.org"
IMAGE = re.search(r"image: (cloudgrpc:\S+)", (ROOT / "scripts/deploy/compose.yaml").read_text())[1]
NOFILE_IN_0_6_0 = 65536


@pytest.fixture
def engine():
    with run_engine() as engine:
        docker_cache.download_wheels(ROOT)
        yield engine


def test_home_server_survives_restart_upgrade_and_losing_its_data(engine, tmp_path):
    clone = copy_source(tmp_path / "clone")
    project = configure_home_server(engine, clone, tmp_path)
    # Without `--build`, Compose would use the image that the previous run left in the cache.
    project.sh("docker compose up -d --build --wait")
    photo = take_photo(tmp_path / "photo.jpg")
    code = project.create_recovery_code()
    project.key = engine.phone.call(lambda: use_web_app(re.search(SIGN_IN_LINK, project.logs())[0], photo))
    check_container_conventions(project, code)

    project.upload("before-restart")
    engine.reboot()
    project.wait(lambda: project.succeeds("serve --check"))
    project.check_files()

    # This comes first, because a recovery isn't "complete" while the disks have a later release's unreadable changes.
    put_back_older_damaged_data_folder(project, code)
    upgrade_and_go_back(project, clone)

    # The server's own disk fails during a shutdown that follows immediately after these uploads.
    project.upload(*(f"last-{number}" for number in range(5)))
    engine.shut_down()
    shutil.rmtree(project.folder / "data")
    (project.folder / "data").mkdir()
    engine.boot()
    project.wait(lambda: "serve --recover" in project.logs())
    assert not project.succeeds("serve --check")
    assert not list(project.folder.glob("data/secrets/*.key"))
    # Only an admin at a terminal can agree to continue without the later release's changes.
    assert "need a newer version" in project.cloudgrpc("serve --recover --yes || true", code)
    recover = "docker compose exec cloudgrpc cloudgrpc serve --recover"
    assert "Continue without" in project.sh(f"while sleep 2; do echo y; done | script -qec '{recover}' /dev/null")
    project.wait(lambda: project.succeeds("serve --check"))
    project.upload("after-recovery")
    project.check_files()
    project.request(photo.name, f"-o {tmp_path}/downloaded")
    assert (tmp_path / "downloaded").read_bytes() == photo.read_bytes()
    assert not re.search(r"sudo|systemctl|journalctl|Traceback", project.logs())


def test_home_server_shares_a_nas_with_other_apps_and_survives_late_and_lost_disks(engine, tmp_path):
    project = configure_home_server(engine, copy_source(tmp_path / "clone"), tmp_path)
    edit_compose_file(project, "# - {", "- {")
    data, export, photos = project.folder / "data", tmp_path / "mnt/usb", tmp_path / "mnt/old"
    export.mkdir()
    os.chown(export, 0, MEDIA_GROUP_ID)
    make_private_folder(photos, USER_ID)
    others = make_private_folder(data / "postgres", OTHER_APP_ID)
    # The inode's change time also reveals a change that was undone.
    change_times = [path.stat().st_ctime_ns for path in others]

    project.sh("docker compose build")
    assert "PUID" in engine.run("docker compose run --rm -T cloudgrpc", project.folder).stderr
    assert data.stat().st_uid == 0
    without_capabilities = engine.run(f"docker run --rm --cap-drop ALL -v {data}:/data cloudgrpc-home-cloudgrpc")
    assert 'user: "10001:10001"' in without_capabilities.stderr
    assert "Traceback" not in without_capabilities.stderr

    os.chown(data, USER_ID, USER_ID)
    project.sh("docker compose up -d --wait")
    assert re.search(SIGN_IN_LINK, project.logs())
    code = project.create_recovery_code()
    project.key = project.cloudgrpc(f"admin access-key add {EMAIL} phone").strip()
    project.cloudgrpc(f"admin import /mnt/old --to {EMAIL} --yes")
    assert project.request("old/file") == "old"
    project.cloudgrpc("export /export --yes")
    assert (export / EMAIL / "old/file").stat().st_uid == USER_ID

    change_user_and_modes(project, export)
    assert export.stat().st_gid == MEDIA_GROUP_ID
    boot_without_data_folder(project)
    mount_disks_late(project)
    replace_second_disk(project)
    lose_state_file(project, code)
    assert [path.stat().st_ctime_ns for path in others] == change_times
    assert "Traceback" not in project.logs()


def test_tunnel_keeps_home_address_loses_no_photo_and_alerts_when_broken(engine, tmp_path):
    project = configure_home_server(engine, copy_source(tmp_path / "clone"), tmp_path)
    project.sh("docker compose up -d --build --wait")
    project.create_recovery_code()
    tunnel = WebTunnel(engine.network, engine.phone, tmp_path)
    # A real tunnel's certificate is from a public CA.
    shutil.copy(tunnel.certificate.file, project.folder / "data/tunnel.pem")

    def change_address():
        variables = "\n      SSL_CERT_FILE: /data/tunnel.pem\n      CLOUDGRPC_ALERTS_DELAY_S: 4"
        edit_compose_file(project, f"URL: {HOME_URL}", f"URL: https://{TUNNEL_ADDRESS}{variables}")
        project.sh("docker compose up -d --wait")
        project.wait(lambda: "is running at" in project.logs())
        return project.logs()

    def restart():
        project.sh("docker compose restart")
        project.wait(lambda: project.succeeds("serve --check"))

    tunnel.run_scenario(
        HOME_URL,
        EMAIL,
        run=lambda words: project.cloudgrpc(f"{words} || true"),
        change_address=change_address,
        restart=restart,
        list_data_folder=lambda: [path.name for path in (project.folder / "data").iterdir()],
    )


def configure_home_server(engine, clone, tmp_path):
    """Connect two disks, and fill in a copy of the template."""
    for name in "ab":
        engine.add_disk(tmp_path / "mnt" / name)
    engine.reboot()
    project = ComposeProject(engine, tmp_path / "server", "cloudgrpc", HOME_URL)
    (project.folder / "data").mkdir(parents=True)
    shutil.copy(clone / "scripts/deploy/home-template.yaml", project.folder / "compose.yaml")
    edit_compose_file(project, "ID: 1000", f"ID: {USER_ID}")
    edit_compose_file(project, "source: /mnt/", f"source: {tmp_path}/mnt/")
    edit_compose_file(project, "/path/to/clone", str(clone))
    for name, value in {"CLOUDGRPC_URL": HOME_URL, "CLOUDGRPC_OWNER": EMAIL, "TZ": "Africa/Douala"}.items():
        edit_compose_file(project, f"{name}:", f"{name}: {value}")
    return project


def edit_compose_file(project, old, new):
    path = project.folder / "compose.yaml"
    assert old in path.read_text()
    path.write_text(path.read_text().replace(old, new))


def make_private_folder(folder, user_id):
    folder.mkdir(mode=0o700)
    (folder / "file").write_text(folder.name)
    paths = [folder, folder / "file"]
    for path in paths:
        os.chown(path, user_id, user_id)
    return paths


def change_user_and_modes(project, export):
    """Change PUID, open up the modes as a NAS does, and let the nightly export become due."""
    data = project.folder / "data"
    project.upload("before-new-user")
    project.sh("docker compose stop")
    project.sh("find data -name postgres -prune -o ! -type l -exec chmod a+rwX {} +")
    (data / "nightly-export.json").write_text(json.dumps({"folder": "/export", "since_at": 0}))
    # A server that has moved here from `serve` remembers its machine's address.
    (data / "home-address").write_text(HOME_ADDRESS)
    edit_compose_file(project, f"ID: {USER_ID}", f"ID: {LATER_USER_ID}")
    project.sh("docker compose up -d")
    project.wait(lambda: json.loads((data / "nightly-export.json").read_text())["since_at"])
    assert (export / EMAIL / "before-new-user").read_text() == "before-new-user"
    assert {path.stat().st_uid for path in export.rglob("*")} == {LATER_USER_ID}
    assert project.sh(f"find data ! -type d -user {USER_ID}") == ""
    assert HOME_URL in project.cloudgrpc(f"admin sign-in-link {EMAIL}")


def boot_without_data_folder(project):
    data = project.folder / "data"
    project.engine.shut_down()
    unmounted = data.rename(data.with_name("unmounted"))
    project.engine.boot()
    assert project.engine.run("docker compose up -d", project.folder).returncode != 0
    assert not data.exists()
    unmounted.rename(data)


def mount_disks_late(project):
    engine = project.engine
    late_disks, engine.disks = engine.disks, []
    engine.reboot()
    # A proxy must keep routing to a server that responds, even if it can't store files.
    project.sh("docker compose up -d --wait")
    assert not project.succeeds("serve --check")
    for mount_point in late_disks:
        engine.mount(mount_point)
    project.sh(wait_for_advice(project, "restart"))
    project.wait(lambda: project.succeeds("serve --check"))
    project.check_files()


def wait_for_advice(project, words):
    """Return the last command in the log that contains these words."""
    return project.wait(lambda: re.findall(rf"docker compose .*{words}.*", project.logs()))[-1]


def use_web_app(link, photo):
    with launch_browser("--no-proxy-server") as browser:
        tab = BrowserTab(browser, None, "phone", base_url=HOME_URL)
        key = upload_via_web_app(tab, link, photo)
        upload_and_find(tab, photo.with_name("town.jpg"), jpeg(position=DOUALA), "douala")
        upload_and_find(tab, photo.with_name("letter.doc"), build_doc("Le loyer de mars"), "loyer")
        upload_and_find(
            tab, photo.with_name("scan.pdf"), printed_pages.build_pdf([printed_pages.photograph()]), "brouette"
        )
        return key


def sign_in_and_create_key(link):
    with launch_browser("--no-proxy-server") as browser:
        tab = BrowserTab(browser, None, "phone", base_url=HOME_URL)
        tab.page.goto(link)
        tab.press("Open my files")
        tab.link("photo.jpg").wait_for()
        return create_key(tab, "tablet")


def upload_and_find(tab, path, content, word):
    """Upload a file, and wait until a search finds it by a word that isn't in its name."""

    def is_found():
        tab.page.goto(f"/search?q={word}")
        tab.page.locator("[data-id], .first-tiles, .search-notes .note, .empty").filter(visible=True).first.wait_for()
        tile = tab.page.locator(".first-tiles").get_by_label(path.name)
        return tab.row(path.name).or_(tile).first.is_visible()

    path.write_bytes(content)
    tab.page.goto("/")
    tab.give(path)
    expect(tab.row(path.name)).to_be_visible()
    wait_until(is_found, f"a search for {word}", seconds=PATIENCE_S)


def check_container_conventions(project, code):
    data = project.folder / "data"
    assert {(path.lstat().st_uid, path.lstat().st_gid) for path in data.rglob("*")} == {(USER_ID, USER_ID)}
    assert "Africa/Douala" in (data / "config.toml").read_text()
    assert code not in project.logs()
    variables = f"-e CLOUDGRPC_URL={HOME_URL} -e CLOUDGRPC_OWNER={EMAIL}"
    without_mount = project.engine.run(f"docker run --rm {variables} cloudgrpc-home-cloudgrpc")
    assert without_mount.returncode != 0
    assert "/data" in without_mount.stderr


def upgrade_and_go_back(project, clone):
    with add_next_migration(clone):
        project.sh("docker compose up -d --build --wait")
    backup = f"before-upgrade/{schema_steps.list_names()[-1]}.backup"
    assert (project.folder / "data" / backup).exists()
    project.check_files()
    project.request("after-upgrade", "-X MKCOL")

    project.sh("docker compose up -d --build")
    project.wait(lambda: "restore the pre-upgrade backup" in project.logs())

    # Follow the steps in the manual, starting from the newer version.
    with add_next_migration(clone):
        project.sh("docker compose stop; docker compose build")
    project.sh("docker compose run --rm -T cloudgrpc admin reset-database --force --yes")
    project.sh("docker compose up -d --build")
    project.wait(lambda: project.succeeds("admin --nodes"))
    project.cloudgrpc(f"admin restore /data/{backup} --yes")
    project.cloudgrpc("admin restored-access --suspend --yes")
    project.wait(lambda: project.admin_json("reconcile").get("nodes_waiting") == [])
    project.cloudgrpc("admin reconcile --open --force --yes")
    link = project.admin_json(f"sign-in-link {EMAIL}")["url"]
    project.key = project.engine.phone.call(lambda: sign_in_and_create_key(link))
    project.wait(lambda: project.succeeds("serve --check"))
    assert "after-upgrade" not in project.request("", "-X PROPFIND -H 'Depth: 1'")
    project.upload("after-restore")
    project.check_files()


def put_back_older_damaged_data_folder(project, code):
    project.sh("docker compose stop; cp -a data snapshot; docker compose up -d --wait")
    for name in ("after-snapshot", "after-snapshot-too"):
        project.upload(name)
        project.cloudgrpc("admin backups --now")
    project.sh("docker compose stop; rm -r data; mv snapshot data; truncate -s 0 data/secrets/master.key")
    project.sh("docker compose up -d")
    project.wait(lambda: "master.key is damaged" in project.logs())
    command = ["sh", "-c", "docker compose exec cloudgrpc cloudgrpc serve --recover"]
    steps = [("Continue?", "y"), ("recovery sheet", code), ("Continue from the disks?", "y")]
    output = run_dialogue(command, steps, cwd=project.folder, env=project.engine.environment)
    assert f"{HOME_URL}/signin#" in output
    project.wait(lambda: project.succeeds("serve --check"))


def replace_second_disk(project):
    engine = project.engine
    mount_point = engine.disks.pop()
    engine.reboot()
    command = wait_for_advice(project, "--replace-disk /disks/b")
    project.check_files()
    assert not list(mount_point.iterdir()), "an unmounted disk's empty folder must not be used"

    engine.shut_down()
    engine.add_disk(mount_point)
    engine.boot()
    project.wait(lambda: project.admin_json("--status"))
    project.sh(f"{command} --yes")
    project.wait(lambda: project.sh("docker compose exec -T cloudgrpc find /disks/b -name recovery.sealed"))
    # Check this second, because the old node counts as online for a few seconds after the boot.
    project.wait(lambda: project.admin_json("--status").get("state") == "healthy")


def lose_state_file(project, code):
    """Lose serve.json on a server without CLOUDGRPC_URL, whose config.toml could be mistaken for a gateway's."""
    project.sh("docker compose stop; rm data/serve.json")
    edit_compose_file(project, f"CLOUDGRPC_URL: {HOME_URL}", "CLOUDGRPC_URL:")
    project.sh("docker compose up -d")
    project.wait(lambda: "serve.json is missing" in project.logs())
    project.cloudgrpc("serve --recover --yes", code)
    project.wait(lambda: project.succeeds("serve --check"))
    project.sh("docker compose up -d --wait")
    project.upload("after-lost-state")
    project.check_files()


def test_seller_upgrades_from_0_6_0_files_and_recovers_last_uploads_with_code(engine, tmp_path):
    released = tmp_path / "released"
    released.mkdir()
    sources = subprocess.check_output(["git", "archive", RELEASE_0_6_0], cwd=ROOT)
    subprocess.run(["tar", "-xC", released], input=sources, check=True)
    engine.build(released, "cloudgrpc:0.6.0")
    project = configure_seller(engine, released / "scripts/deploy")
    project.sh("docker compose up -d --wait")
    project.cloudgrpc(f"admin user add {EMAIL} Anna --no-mail --yes")
    project.key = project.cloudgrpc(f"admin access-key add {EMAIL} phone").strip()
    project.upload("on-0.6.0")

    # With the unchanged 0.6.0 deployment files, the new image must still start a gateway.
    engine.build(ROOT, "cloudgrpc:0.6.0")
    project.sh("docker compose up -d --wait")
    assert project.sh("docker compose exec -T gateway ls cloudgrpc-data/before-upgrade") == "0021_lasting.backup\n"
    project.upload("on-new-image")
    project.check_files()

    # Switch to the current deployment files.
    shutil.copytree(copy_source(tmp_path / "clone") / "scripts/deploy", project.folder, dirs_exist_ok=True)
    (project.folder / "compose.override.yaml").unlink(missing_ok=True)
    engine.build(ROOT, IMAGE)
    project.sh("docker compose up -d --wait")
    code = project.create_recovery_code()
    find_kit = "docker compose exec -T node1 find /data -name recovery.sealed"
    project.wait(lambda: project.sh(find_kit))

    # The engine stops all containers at once. Without their secrets, none of them can catch up after the boot.
    project.upload(*(f"last-{number}" for number in range(20)))
    engine.shut_down()
    shutil.rmtree(project.folder / "secrets")
    engine.boot()
    project.sh("docker compose down && docker volume rm cloudgrpc_gateway cloudgrpc_postgres")
    recover_seller(project, code)
    project.upload("after-recovery")
    project.check_files()


def configure_seller(engine, folder):
    (folder / "tls").mkdir()
    certificate = SelfSignedCertificate.make(folder, f"DNS:{DOMAIN}")
    shutil.copy(certificate.file, folder / "tls/fullchain.pem")
    shutil.copy(certificate.key, folder / "tls/privkey.pem")
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < NOFILE_IN_0_6_0:
        # The 0.6.0 Compose file asks for more open files than this machine allows, which fails with any image.
        services = ("proxy", "gateway", "node1", "node2", "node3")
        overrides = "".join(f"  {service}:\n    ulimits: !reset null\n" for service in services)
        (folder / "compose.override.yaml").write_text(f"services:\n{overrides}")
    options = f"--cacert {certificate.file} --resolve {DOMAIN}:443:{HOME_ADDRESS}"
    project = ComposeProject(engine, folder, "gateway", f"https://{DOMAIN}", options)
    make_secrets(project)
    return project


def make_secrets(project):
    project.sh("./make-secrets.sh")
    project.sh("chown -R 10001 secrets/* tls && chgrp 10001 secrets && chmod 750 secrets")


def recover_seller(project, code):
    project.sh("install -d -o 10001 -g 10001 recovered")
    mounts = '-v cloudgrpc_node1:/node:ro -v "$PWD/recovered:/data"'
    project.sh(f"docker run --rm -i {mounts} {IMAGE} secrets restore /node", code)
    project.sh("mkdir -p secrets && cp recovered/cloudgrpc-data/secrets/*.key secrets")
    assert DOMAIN in (project.folder / "recovered/cloudgrpc-data/restored-settings/config.toml").read_text()
    make_secrets(project)
    project.sh("docker compose up -d --wait")
    project.wait(lambda: [node["status"] for node in project.admin_json("--nodes")] == ["online"] * 3)
    project.cloudgrpc("admin backups --restore newest --yes")
    project.wait(lambda: project.admin_json("reconcile").get("nodes_waiting") == [])
    project.cloudgrpc("admin reconcile --open --yes")
