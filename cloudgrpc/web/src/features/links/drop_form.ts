/** On a link's page: send the form's files one by one, with progress, and again after a lost line. */
import { askBeforeLeaving } from "../../lib/leaving.ts";

const form = document.querySelector("form")!;
const [list, button] = [form.querySelector("ul")!, form.querySelector("button")!];
const [sender, chooser] = form.querySelectorAll("input");
const words = form.dataset as Record<string, string>;
const RETRIES_S = [1, 3, 10, 20, 30, 60];
let leftBytes = Number(words.left);

askBeforeLeaving(() => button.disabled);

form.addEventListener("submit", async (event) => {
  event.preventDefault();
  button.disabled = chooser.disabled = true;
  list.replaceChildren();
  const files = [...chooser.files ?? []];
  const failed = new DataTransfer();
  for (const [file, state] of files.map((file) => [file, addRow(file)] as const)) {
    const failure = file.size > leftBytes ? words.full : await send(file, state);
    Object.assign(state, { textContent: failure || words.sent, className: failure ? "bad" : "ok" });
    if (failure) failed.items.add(file);
    else leftBytes -= file.size;
  }
  chooser.files = failed.files; // so that the next try sends nothing twice
  button.disabled = chooser.disabled = false;
  if (!failed.files.length) location.replace(`?sent=${files.length}`);
});

/** Add a file to the list, and return the element for its state. */
function addRow(file: File): HTMLElement {
  const [row, text, name, state] = ["li", "div", "b", "small"].map((tag) => document.createElement(tag));
  name.textContent = file.name;
  text.append(name, state);
  row.append(text);
  list.append(row);
  return state;
}

/** Return why the file was not stored, or "". */
async function send(file: File, state: HTMLElement): Promise<string> {
  const id = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const url = `${form.action}?${new URLSearchParams({ name: file.name, from: sender.value, request_id: id })}`;
  for (let tries = 0;; tries++) {
    const { status, response } = await put(url, file, state);
    if (status === 201) return "";
    const mayPass = [0, 408, 429].includes(status) || status >= 500;
    if (!mayPass || tries === RETRIES_S.length) return response?.message ?? words.failed;
    state.textContent = words.waiting;
    await new Promise((resolve) =>
      navigator.onLine
        ? setTimeout(resolve, RETRIES_S[tries] * 1000)
        : addEventListener("online", resolve, { once: true })
    );
  }
}

function put(url: string, file: File, state: HTMLElement): Promise<XMLHttpRequest> {
  const [request, progress] = [new XMLHttpRequest(), document.createElement("progress")];
  progress.setAttribute("aria-label", file.name);
  state.replaceChildren(progress);
  request.open("PUT", url);
  request.responseType = "json";
  request.upload.onprogress = ({ loaded }) => progress.value = loaded / (file.size || 1);
  request.send(file);
  return new Promise((resolve) => request.onloadend = () => resolve(request));
}
