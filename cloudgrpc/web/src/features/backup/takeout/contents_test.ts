import { deepStrictEqual } from "node:assert";
import type { Photo } from "../missing_files.ts";
import type { Item } from "../staged_files.ts";
import { readContents } from "./contents.ts";
import { findStoredEdits } from "./edits.ts";

const SIDECAR = '{"photoTakenTime": {"timestamp": "1550140200"}}';
const TRASHED = '{"photoTakenTime": {"timestamp": "1550140200"}, "trashed": true}';

function read(files: Record<string, string>): ReturnType<typeof readContents> {
  return readContents(
    Object.entries(files).map(([path, content]) => {
      return { key: path, path, file: new File([content], path.split("/")[1]), isConfirmed: false };
    }),
  );
}

const paths = (items: Item[]) => items.map(({ path }) => path);

Deno.test("album title comes from its metadata, and album photos are listed after year folders", async () => {
  const { albums, photos, others } = await read({
    "L_été/métadonnées.json": '{"title": "L\'été"}',
    "L_été/a.jpg": "a",
    "Old/metadata.json": '{"albumData": {"title": "Old"}}',
    "Old/b.jpg": "b",
    "Photos de 2019/metadata.json": '{"title": "Photos de\u00a02019"}',
    "Photos de 2019/a.jpg": "a",
    "Sans titre/metadata.json": '{"title": ""}',
    "Sans titre/c.jpg": "c",
  });
  deepStrictEqual(albums.map(({ title }) => title), ["L'été", "Old"]);
  deepStrictEqual(paths(photos), ["Photos de 2019/a.jpg", "Sans titre/c.jpg", "L_été/a.jpg", "Old/b.jpg"]);
  deepStrictEqual(others, []);
});

Deno.test("trashed photo includes its edits and motion video, but not files with own sidecars", async () => {
  const { trashed, photos, others } = await read({
    "2019/a.jpg": "",
    "2019/a-effects.jpg": "",
    "2019/a.mp4": "",
    "2019/a.jpg.json": TRASHED,
    "2019/a.mov": "",
    "2019/a.mov.json": SIDECAR,
    "2019/a(1).jpg": "",
  });
  deepStrictEqual(paths(trashed), ["2019/a-effects.jpg", "2019/a.jpg", "2019/a.mp4"]);
  deepStrictEqual([paths(photos), others], [["2019/a(1).jpg", "2019/a.mov"], []]);
});

Deno.test("trashed flag in a sidecar doesn't apply to another photo with the same long prefix", async () => {
  const start = "Screenshot_2023-07-04-18-30-12-345_com.whatsap";
  const trashedAs = (title: string) => JSON.stringify({ ...JSON.parse(TRASHED), title });
  const { trashed, photos } = await read({
    [`2023/${start}p.a.jpg`]: "",
    [`2023/${start}.json`]: trashedAs(`${start}p.a.very.long.jpg`),
    [`2023/${start}p.b.jpg`]: "",
    [`2023/${start}(1).json`]: SIDECAR,
    "2023/l_été-edited(1).jpg": "",
    "2023/l_été.jpg(1).json": trashedAs("l'été.jpg"),
  });
  deepStrictEqual(paths(trashed), [`2023/${start}p.a.jpg`, "2023/l_été-edited(1).jpg"]);
  deepStrictEqual(paths(photos), [`2023/${start}p.b.jpg`]);
});

Deno.test("unreadable sidecar file is reported, and its photo is still imported", async () => {
  const { unreadable, photos, others, sideFiles } = await read({
    "x/a.jpg": "",
    "x/a.jpg.json": '{"photoTakenTime": [',
    "x/b.jpg": "",
    "x/b.json": "null",
    "x/elsewhere.jpg.json": SIDECAR,
    "x/metadata.json": "",
  });
  deepStrictEqual(paths(unreadable), ["x/a.jpg.json", "x/b.json", "x/metadata.json"]);
  deepStrictEqual([paths(photos), paths(others), sideFiles.size], [
    ["x/a.jpg", "x/b.jpg"],
    ["x/elsewhere.jpg.json"],
    0,
  ]);
});

Deno.test("album metadata file is recognised by its fields, regardless of its name", async () => {
  const { albums, others } = await read({
    "旅行/a.jpg": "",
    "旅行/elsewhere.jpg.json": JSON.stringify({ ...JSON.parse(SIDECAR), title: "elsewhere.jpg", description: "" }),
    "旅行/メタデータ.json": '{"title": "旅行", "description": "", "access": "protected"}',
    "Keep/b.jpg": "",
    "Keep/note.json": '{"title": "Shopping", "textContent": "rice"}',
  });
  deepStrictEqual(albums.map(({ title }) => title), ["旅行"]);
  deepStrictEqual(paths(others), ["Keep/note.json", "旅行/elsewhere.jpg.json"]);
});

Deno.test("locked flag in a large sidecar covers edited copies, not photos with their own", async () => {
  const { locked } = await read({
    "x/a.jpg": "",
    "x/a-bewerkt.jpg": "",
    "x/a-beach.jpg": "",
    "x/a-beach.jpg.json": SIDECAR,
    "x/a.jpg.json": JSON.stringify({ ...JSON.parse(SIDECAR), inLockedFolder: true, description: "x".repeat(100_000) }),
  });
  deepStrictEqual(paths([...locked]), ["x/a-bewerkt.jpg", "x/a.jpg"]);
});

Deno.test("truncated sidecar name matching several photos applies only to the one in its title", async () => {
  const start = "Screenshot_2023-07-04-18-30-12-345_com.whatsap";
  const photos = { [`x/${start}p1.jpg`]: "", [`x/${start}p2.jpg`]: "" };
  for (const [title, expected] of [[undefined, []], [`${start}p2.jpg`, [`x/${start}p2.jpg`]]]) {
    const { facts } = await read({ ...photos, [`x/${start}.json`]: JSON.stringify({ ...JSON.parse(SIDECAR), title }) });
    deepStrictEqual(paths([...facts.keys()]), expected);
  }
});

Deno.test("edit is matched with the original whose sidecar it shares", async () => {
  const { edits } = await read({
    "2019/live.HEIC": "original",
    "2019/live.MP4": "video",
    "2019/live-modifié.jpg": "edit",
    "2019/live.HEIC.json": SIDECAR,
    "2019/a.jpg": "unedited",
    "2019/a-EFFECTS.jpg": "creation",
    "2019/a-sunset.jpg": "another photo",
    "2019/a-sunset.jpg.json": SIDECAR,
    "2019/a.jpg.json": SIDECAR,
    "2019/a(1).jpg": "original",
    "2019/a-edited(1).jpg": "edit",
    "2019/a.jpg(1).json": SIDECAR,
    "2019/same.jpg": "unchanged",
    "2019/same-edited.jpg": "unchanged",
    "2019/same.jpg.json": SIDECAR,
    "2019/beach.jpg": "no sidecar",
    "2019/beach-party.jpg": "nor here",
  });
  deepStrictEqual([...edits].map(paths), [
    ["2019/a(1).jpg", "2019/a-edited(1).jpg"],
    ["2019/live.HEIC", "2019/live-modifié.jpg"],
  ]);
});

Deno.test("original only gives way to an edit that is stored as a separate file", async () => {
  const contents = await read({ "2019/a.jpg": "original", "2019/a-edited.jpg": "edit", "2019/a.jpg.json": SIDECAR });
  const [[original, edit]] = contents.edits;
  const find = (fileId?: string) => {
    const photos = [{ item: original, fileId: "original" }, { item: edit, fileId }] as Photo[];
    return [...findStoredEdits(photos, contents)];
  };
  deepStrictEqual([find("edit"), find(undefined), find("original")], [[["original", "edit"]], [], []]);
});
