/** The menu of "Add". */
import { type MenuItem, openMenu } from "../../../ui/menu.tsx";
import { newFolder } from "../../files/index.ts";
import { t } from "../words.ts";
import { chooseFiles } from "./choosing.ts";

export function openAddMenu(beside: HTMLElement): void {
  const photo: MenuItem = { icon: "phone", text: t("Take a photo"), run: () => chooseFiles("camera") };
  openMenu(beside, t("Add"), [
    [
      { icon: "upload", text: t("Photos and files"), run: () => chooseFiles("files") },
      { icon: "folder", text: t("A whole folder"), run: () => chooseFiles("folder") },
      ...matchMedia("(pointer: coarse)").matches ? [photo] : [],
    ],
    [{ icon: "folder-new", text: t("New folder"), run: newFolder }],
  ]);
}
