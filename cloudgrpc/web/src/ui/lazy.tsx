/** Lazy-load later.js and later.css when the user first opens one of their pages or dialogs. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { downloadAsset, getAssetUrl } from "../lib/bundles.ts";
import { errorText } from "../lib/errors.ts";
import { loadMessages } from "../lib/language.ts";
import { useLoaded } from "../lib/loading.ts";
import { address } from "../lib/router.ts";
import { Shown } from "./loading_states.tsx";
import { toast } from "./dialogs.tsx";

/** Everything the features export from their `later.ts`, plus the `address` signal that the loaded code uses. */
type LazyExports = Record<string, unknown>;

/** The names of the components in a module. */
type ViewName<Module, Props> = {
  [Name in keyof Module]: Module[Name] extends (props: Props) => JSX.Element | null ? Name & string : never;
}[keyof Module];

const later = signal<LazyExports | undefined>(undefined);
let styles: Promise<unknown> | undefined;

async function load(): Promise<LazyExports> {
  if (later.value) return later.value;
  const code = downloadAsset<LazyExports>(getAssetUrl("later"), (url) => import(url));
  styles ??= downloadAsset(getAssetUrl("later-styles"), loadStyles).catch((error) => {
    styles = undefined;
    throw error;
  });
  const [loaded] = await Promise.all([code, styles, loadMessages("later")]);
  if (loaded.address === address) return later.value = loaded;
  // later.js has its own `address` signal instead of ours. This means that the gateway was upgraded while this page was
  // open, and the new code shares no state with the running app.
  location.reload();
  throw new Error("later.js belongs to another version");
}

function loadStyles(href: string): Promise<unknown> {
  const link = Object.assign(document.createElement("link"), { rel: "stylesheet", href });
  return new Promise((resolve, reject) => {
    link.onload = resolve;
    link.onerror = () => {
      link.remove();
      reject();
    };
    document.head.append(link);
  });
}

/** Return a view that is loaded when it's first opened. `Module` is the type of a `later.ts`. */
export function lazyView<Module, Props extends object = object>(
  name: ViewName<Module, Props>,
): (props: Props) => JSX.Element {
  return function Lazy(props) {
    const loading = useLoaded(load);
    const View = later.value?.[name] as ((props: Props) => JSX.Element) | undefined;
    return View ? <View {...props} /> : <Shown of={loading}>{() => null}</Shown>;
  };
}

/** Load later.js, for a caller that reports failures itself. */
export function loadLater<Module>(): Promise<Module> {
  return load() as Promise<Module>;
}

/** Load later.js and pass it to `use`, or show a toast if loading fails. `Module` is the type of a `later.ts`. */
export async function withLater<Module>(use: (loaded: Module) => unknown): Promise<void> {
  await load().then((loaded) => use(loaded as Module), (error) => toast(errorText(error)));
}
