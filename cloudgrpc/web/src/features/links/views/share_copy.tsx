/** Only its owner can share a file, so a member shares a copy from their own drive instead. */
import type { JSX } from "preact";
import { size } from "../../../lib/format.ts";
import { t } from "../../../lib/language.ts";
import { useAsyncAction } from "../../../ui/forms.ts";
import { type Entry, withLiveVideos } from "../../files/index.ts";
import { copyToOwnDrive, isOwnedByOther, useCopyFolderName } from "../albums/copies.ts";
import { toShareable } from "../links.ts";
import { closePanel, showView, View } from "../panel/navigation.tsx";
import { Button, Effect } from "../panel/rows.tsx";
import { openPanel } from "../panel/opening.ts";

export async function shareCopy(entries: Entry[]): Promise<void> {
  const ids = await showView<string[]>((close) => <CopyForm entries={entries} close={close} />);
  if (!ids) return;
  closePanel();
  await openPanel({ ...toShareable(entries.map((entry, at) => ({ ...entry, id: ids[at] }))), entries: undefined });
}

function CopyForm({ entries, close }: { entries: Entry[]; close: (ids?: string[]) => void }): JSX.Element {
  const work = useAsyncAction();
  const folder = useCopyFolderName(entries);
  const foreign = entries.filter(isOwnedByOther);
  const bytes = withLiveVideos(foreign).reduce((sum, entry) => sum + entry.size, 0);
  const copy = async () => {
    const { ids, errors } = await copyToOwnDrive(entries, { forSharing: true });
    if (errors.length) throw errors[0];
    close(ids);
  };
  const footer = <Button look="main" isDisabled={work.isBusy} run={() => work.run(copy)}>{t("Copy and share")}</Button>;
  return (
    <View title={t("Share a copy")} subtitle={toShareable(entries).name} error={work.error} footer={footer}>
      <ul class="effects">
        <Effect icon="copy">{t("The copy won't include later changes.")}</Effect>
        <Effect icon="storage">{t("It will use {size} in “{folder}”.", { folder, size: size(bytes) })}</Effect>
        <Effect icon="clock">{t("The folder's history will mention it.")}</Effect>
      </ul>
    </View>
  );
}
