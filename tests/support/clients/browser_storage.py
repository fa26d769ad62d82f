"""Read what the web app has stored in a real browser, and add photos to it."""

from __future__ import annotations

KEPT_PATHS = """() => new Promise((done) => {
    indexedDB.open("cloudgrpc-backup").onsuccess = ({target}) => {
        const request = target.result.transaction("files").objectStore("files").getAll();
        request.onsuccess = () => done(request.result.map(({path}) => path));
    };
})"""
IS_CACHED = """(address) => fetch(address, {cache: "only-if-cached", mode: "same-origin"})
    .then((answer) => answer.ok, () => false)"""
COUNT_SAVED_BATCHES = """() => new Promise((done) => indexedDB.open("cloudgrpc-thumbnails").onsuccess = ({target}) =>
    target.result.transaction("batches").objectStore("batches").count().onsuccess = ({target}) =>
        done(target.result))"""


def choose(tab, button, role, *photos):
    with tab.page.expect_file_chooser() as chooser:
        tab.press(button, role)
    chooser.value.set_files([{"name": "page.jpg", "mimeType": "image/jpeg", "buffer": photo} for photo in photos])


def wait_for_kept(tab, *paths):
    tab.cluster.wait(lambda: tab.page.evaluate(KEPT_PATHS) == list(paths), what="the browser's copies")
