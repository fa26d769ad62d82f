/** Hand downloads to the browser, which shows their progress and resumes them. */
import { call } from "../../../lib/api.ts";
import { errorText } from "../../../lib/errors.ts";
import { t } from "../../../lib/language.ts";
import { toast } from "../../../ui/dialogs.tsx";
import { listing, nameOf } from "../browse/listing.ts";
import { contentUrl, type Entry, withMotions } from "../entries.ts";

const IDS_IN_ADDRESS = 100; // proxies refuse addresses of more than some kilobytes

/** Download one file as it is, and anything else as zip. */
export async function download(chosen: Entry[]): Promise<void> {
  const entries = withMotions(chosen);
  const [first] = entries;
  try {
    // The browser would report an ended session or a deleted file only as "Failed".
    await call("FileService/ResolvePath", { folderId: first.id });
  } catch (error) {
    return toast(errorText(error));
  }
  if (!isSecureContext) {
    toast(t("Your browser may block the download because this site doesn't use HTTPS. If it does, choose “Keep”."));
  }
  if (entries.length === 1 && !first.isFolder) return follow(`${contentUrl(first)}&download=1`);
  const { id, entries: listed } = listing.value;
  const isWholeFolder = id !== undefined && entries.length > IDS_IN_ADDRESS && entries.length === listed.length;
  const fields = (isWholeFolder ? [{ id }] : entries).map(({ id }) => ["id", id]);
  if (entries.length > 1) {
    fields.push(["name", listing.value.months ? t("Photos") : nameOf(listing.value).replaceAll("/", "-")]);
  }
  if (isSecureContext) toast(t("Preparing download…"));
  if (fields.length <= IDS_IN_ADDRESS) follow(`/zip?${new URLSearchParams(fields)}`);
  else post("/zip", fields);
}

export function follow(href: string): void {
  Object.assign(document.createElement("a"), { href, download: "" }).click();
}

/** The answer goes to a hidden frame, so that the page and its uploads stay. */
function post(action: string, fields: string[][]): void {
  const frame = Object.assign(document.createElement("iframe"), { name: `download ${Date.now()}`, hidden: true });
  const form = Object.assign(document.createElement("form"), { action, method: "post", target: frame.name });
  for (const [name, value] of fields) {
    form.append(Object.assign(document.createElement("input"), { type: "hidden", name, value }));
  }
  document.body.append(frame, form);
  frame.onload = () =>
    frame.contentDocument ||
    toast(t("The download didn't start. Select fewer files, or download their folder instead."));
  form.submit();
  form.remove();
}
