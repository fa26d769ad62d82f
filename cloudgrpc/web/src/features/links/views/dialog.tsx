/** Share a file or folder by public links and with people. */
import type { JSX } from "preact";
import { call } from "../../../lib/api.ts";
import { useLoaded } from "../../../lib/loading.ts";
import { Shown } from "../../../ui/answers.tsx";
import { openDialog } from "../../../ui/dialogs.tsx";
import { useWork } from "../../../ui/forms.ts";
import { FieldError, FileName, Icon, IconButton } from "../../../ui/parts.tsx";
import { refresh } from "../../files/index.ts";
import { linksOf, type Shareable } from "../links.ts";
import { LinkPart, saved } from "./link.tsx";
import { People } from "./people.tsx";
import { t } from "./words.ts";

export async function share(file: Shareable): Promise<void> {
  // Escape must leave the field first, which saves it.
  const leaveField = ({ key, target }: KeyboardEvent) =>
    key === "Escape" && target instanceof HTMLInputElement && target.blur();
  await openDialog((close) => (
    <>
      <header>
        <h2>
          <FileName name={file.name} isFolder={file.isFolder} />
        </h2>
        <IconButton icon="close" name={t("Close")} onClick={() => close()} />
      </header>
      <div class="body" onKeyDown={leaveField}>
        <Links file={file} />
        <People fileId={file.id} />
      </div>
    </>
  ));
  await saved();
  refresh();
}

function Links({ file }: { file: Shareable }): JSX.Element {
  const [found, work] = [useLoaded(() => linksOf(file.id)), useWork()];
  const adding = (access: string, icon: string, text: string) => (
    <button
      type="button"
      class="button"
      aria-disabled={work.isBusy}
      onClick={() =>
        work.run(() => call("SharingService/CreateLink", { fileId: file.id, options: { access } }).then(found.reload))}
    >
      <Icon name={icon} />
      {text}
    </button>
  );
  return (
    <section class="stack near">
      <h3>{t("Public link")}</h3>
      <Shown of={found}>
        {({ links, enabled, maxDays }) => (
          <>
            <p class="hint">
              {t(
                enabled
                  ? "Anyone with a link can use it. No account needed."
                  : "Public links are turned off on this server.",
              )}
            </p>
            {[...links].reverse().map((link) => (
              <LinkPart key={link.linkId} first={link} maxDays={maxDays} ended={found.reload} />
            ))}
            {enabled && (
              <div class="buttons">
                {adding("read", "link", t(links.length ? "Add another link" : "Create a link"))}
                {file.isFolder && adding("drop", "upload", t("Request files"))}
              </div>
            )}
          </>
        )}
      </Shown>
      <FieldError id="links-error" error={work.error} />
    </section>
  );
}
