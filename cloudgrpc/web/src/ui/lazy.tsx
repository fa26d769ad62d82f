/** Load later.js when the person first opens one of its pages or dialogs. */
import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { Shown, useLoaded } from "./answers.tsx";
import { isOnline } from "../lib/api.ts";
import { toast } from "./dialogs.tsx";
import { address } from "../lib/router.tsx";
import { errorText } from "../lib/words.ts";

type Later = typeof import("../app/later.ts");

const later = signal<Later | undefined>(undefined);
let failures = 0;

async function load(): Promise<Later> {
  if (later.value) return later.value;
  const { content } = document.querySelector<HTMLMetaElement>("meta[name=later]")!;
  // Chrome remembers that an address failed, so each new try needs another one.
  const loaded: Later = await import(failures ? `${content}&try=${failures}` : content).catch((error) => {
    failures++;
    throw error;
  });
  if (loaded.address === address) return later.value = loaded;
  // The gateway was upgraded while this page was open, and the new code shares no state with it.
  location.reload();
  throw new Error("later.js belongs to another version");
}

/** A page of later.js. */
export function Lazy({ page }: { page: Extract<keyof Later, `${string}Page`> }): JSX.Element {
  const loading = useLoaded(load, isOnline.value);
  const Page = later.value?.[page];
  return Page ? <Page /> : <Shown of={loading}>{() => null}</Shown>;
}

/** Use something of later.js, or say that it did not load. */
export async function withLater(use: (loaded: Later) => unknown): Promise<void> {
  await load().then(use, (error) => toast(errorText(error)));
}
