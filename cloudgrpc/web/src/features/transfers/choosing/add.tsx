/** The menu of "Add". */
import { newFolder } from "../../files/actions/changes.ts";
import { type MenuItem, openMenu } from "../../../ui/menu.tsx";
import { t } from "../../../lib/words.ts";
import { chooseFiles } from "../queue.ts";

export function openAddMenu(beside: HTMLElement): void {
  const photo: MenuItem = { icon: "phone", text: t("Take a photo"), act: () => chooseFiles("camera") };
  openMenu(beside, t("Add"), [
    [
      { icon: "upload", text: t("Photos and files"), act: () => chooseFiles("files") },
      { icon: "folder", text: t("A whole folder"), act: () => chooseFiles("folder") },
      ...matchMedia("(pointer: coarse)").matches ? [photo] : [],
    ],
    [{ icon: "folder-new", text: t("New folder"), act: newFolder }],
  ]);
}
