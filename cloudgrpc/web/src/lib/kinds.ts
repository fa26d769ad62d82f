/** File kinds, each with its own icon and colour. */
import { MEDIA } from "./rpc_types.ts";

export type Kind = "folder" | "picture" | "video" | "audio" | "pdf" | "text" | "sheet" | "archive" | "other";

const EXTENSIONS: Partial<Record<Kind, string>> = {
  picture: `${MEDIA.picture} svg`,
  video: MEDIA.video,
  audio: "mp3 m4a ogg oga opus wav flac aac amr",
  pdf: "pdf",
  sheet: "xls xlsx ods csv tsv",
  text: "txt md doc docx odt rtf log json xml html htm css js ts py ppt pptx odp epub",
  archive: "zip tar gz tgz bz2 xz 7z rar zst",
};

/** Return a file's kind from its MIME type, falling back to its extension. */
export function fileKind(name: string, mime = ""): Kind {
  const [group, sub = ""] = mime.split("/");
  if (group === "image") return "picture";
  if (group === "video" || group === "audio") return group;
  if (sub === "pdf") return "pdf";
  if (/spreadsheet|ms-excel|csv/.test(mime)) return "sheet";
  const ending = lowercaseExtension(name);
  for (const [kind, endings] of Object.entries(EXTENSIONS)) {
    if (ending && endings.split(" ").includes(ending)) return kind as Kind;
  }
  return group === "text" || /document|msword|presentation|powerpoint|json|xml/.test(sub)
    ? "text"
    : /zip|compressed|x-tar/.test(sub)
    ? "archive"
    : "other";
}

/** Check whether a file appears in Photos. */
export function isPhoto({ name, type }: Pick<File, "name" | "type">): boolean {
  const known = `${MEDIA.picture} ${MEDIA.video}`.split(" ");
  return known.includes(type) || known.includes(lowercaseExtension(name));
}

export function lowercaseExtension(name: string): string {
  return name.toLowerCase().split(".").slice(1).pop() ?? "";
}
