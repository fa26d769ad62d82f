/** The upload form on a link's page. Sends files one at a time, shows progress, and retries if the connection drops. */
import { ApiError } from "../../lib/api.ts";
import { askBeforeLeaving } from "../../lib/unload_warning.ts";
import { installPolyfills } from "../../lib/old_browsers.ts";
import { fileFingerprint } from "./resuming/fingerprint.ts";
import { chooseRecovery } from "./sending/recovery.ts";
import { createTransmit, type Transmit } from "./sending/transmit.ts";
import { type Progress, sendFile, TUS_HEADERS } from "./sending/tus.ts";

const form = document.querySelector("form")!;
const [list, button] = [form.querySelector("ul")!, form.querySelector("button")!];
const [sender, chooser] = form.querySelectorAll("input");
const dataset = form.dataset as Record<string, string>;
const RETRY_DELAYS_S = [1, 3, 10, 20, 30, 60];
const transmit = createTransmit(new AbortController().signal);
/** The upload URLs of files that have started but aren't stored yet. */
const unfinished = new Map<File, string>();
const sentNames: string[] = [];
let remainingBytes = Number(dataset.left);

installPolyfills();
showReceipt();
askBeforeLeaving(() => button.disabled);

// Cancel unfinished uploads, which would otherwise count against the link's limit until they expire.
addEventListener("pagehide", () => {
  for (const url of unfinished.values()) {
    fetch(url, { method: "DELETE", headers: TUS_HEADERS, keepalive: true }).catch(() => {});
  }
});

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  button.disabled = chooser.disabled = true;
  list.replaceChildren();
  const files = [...chooser.files ?? []];
  const failed = new DataTransfer();
  for (const [file, state] of files.map((file) => [file, addRow(file)] as const)) {
    const failure = file.size > remainingBytes ? dataset.full : await send(file, state);
    Object.assign(state, { textContent: failure || dataset.sent, className: failure ? "bad" : "ok" });
    if (failure) failed.items.add(file);
    else {
      remainingBytes -= file.size;
      sentNames.push(file.name);
    }
  }
  chooser.files = failed.files; // so that a retry doesn't send any file twice
  button.disabled = chooser.disabled = false;
  if (failed.files.length) return;
  // The names stay out of the URL, which the next user of a shared phone would find in its history.
  history.replaceState(sentNames, "", `?sent=${sentNames.length}`);
  location.reload();
});

/** Name the files that this tab has just sent. */
function showReceipt(): void {
  for (const textContent of Array.isArray(history.state) ? history.state : []) {
    document.querySelector(".note.ok p")?.append(
      document.createElement("br"),
      Object.assign(document.createElement("bdi"), { textContent }),
    );
  }
}

/** Add a file to the list, and return the element that shows its status. */
function addRow(file: File): HTMLElement {
  const [row, text, name, state] = ["li", "div", "b", "small"].map((tag) => document.createElement(tag));
  name.textContent = file.name;
  text.append(name, state);
  row.append(text);
  list.append(row);
  return state;
}

/** Upload a file, with retries. Returns an error message, or "" on success. */
async function send(file: File, state: HTMLElement): Promise<string> {
  const requestId = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const bar = document.createElement("progress");
  bar.setAttribute("aria-label", file.name);
  let tries = 0;
  let keptBytes = 0;
  const handleProgress = (kept: number, sent: number) => {
    if (kept > keptBytes) tries = 0;
    keptBytes = Math.max(keptBytes, kept);
    bar.value = sent / (file.size || 1);
  };
  for (;; tries++) {
    state.replaceChildren(bar);
    try {
      await sendOnce(file, requestId, handleProgress);
      return "";
    } catch (error) {
      if (chooseRecovery(error, tries).how === "failed" || tries === RETRY_DELAYS_S.length) return errorMessage(error);
    }
    state.textContent = dataset.waiting;
    await new Promise((resolve) =>
      navigator.onLine
        ? setTimeout(resolve, RETRY_DELAYS_S[tries] * 1000)
        : addEventListener("online", resolve, { once: true })
    );
  }
}

async function put(file: File, requestId: string, moved: Progress["moved"], transmit: Transmit): Promise<void> {
  const query = new URLSearchParams({ name: file.name, from: sender.value, request_id: requestId });
  await transmit("PUT", `${form.action}?${query}`, { headers: {}, body: file, onSent: (bytes) => moved(0, bytes) });
}

async function sendOnce(file: File, requestId: string, moved: Progress["moved"]): Promise<void> {
  const upload = {
    content: file,
    name: file.name,
    parentId: "",
    mime: "",
    fingerprint: fileFingerprint({ path: file.name, size: file.size, time: file.lastModified }),
    endpoint: `${form.action}?${new URLSearchParams({ from: sender.value })}`,
    url: unfinished.get(file),
  };
  const progress: Progress = { begun: (url) => unfinished.set(file, url), moved };
  await sendFile(upload, transmit, progress, (measured) => put(file, requestId, moved, measured));
  unfinished.delete(file);
}

/** Return the message for an error. Only the gateway's own responses have one in the visitor's language. */
function errorMessage(error: unknown): string {
  const isWorded = error instanceof ApiError && !error.isOffline && !error.code.startsWith("http_");
  return isWorded ? error.message : dataset.failed;
}
