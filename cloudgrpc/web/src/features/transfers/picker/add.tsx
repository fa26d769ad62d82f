/** The "Add" menu. */
import { canChooseFolder } from "../../../lib/folder_choice.ts";
import { t } from "../../../lib/language.ts";
import { SCAN_FOLDER } from "../../../lib/offline.ts";
import { navigate } from "../../../lib/router.ts";
import { withLater } from "../../../ui/lazy.tsx";
import { type MenuItem, openMenu } from "../../../ui/menu.tsx";
import { createFolder, currentDestination, HAS_MOUSE } from "../../files/index.ts";
import { chooseFiles } from "./file_picker.ts";

export function openAddMenu(beside: HTMLElement): void {
  const folder: MenuItem = { icon: "folder", text: t("Upload folder"), run: () => chooseFiles("folder") };
  const newText = () => withLater<typeof import("../../files/later.ts")>((later) => later.newTextFile());
  const photo: MenuItem = { icon: "phone", text: t("Take a photo"), run: () => chooseFiles("camera") };
  openMenu(beside, t("Add"), [
    [
      { icon: "upload", text: t("Photos and files"), run: () => chooseFiles("files") },
      ...canChooseFolder() ? [folder] : [],
      ...matchMedia("(pointer: coarse)").matches ? [photo] : [],
      { icon: "scan", text: t("Scan"), run: openScan },
    ],
    [{ icon: "restore", text: t(HAS_MOUSE ? "Back up photos" : "Back up this phone"), run: () => navigate("/backup") }],
    [{ icon: "folder-new", text: t("New folder"), run: createFolder }, {
      icon: "k-text",
      text: t("New text file"),
      run: newText,
    }],
  ]);
}

function openScan(): void {
  const destination = currentDestination();
  localStorage.setItem(SCAN_FOLDER, JSON.stringify(destination.refusal ? null : destination));
  navigate("/scan");
}
