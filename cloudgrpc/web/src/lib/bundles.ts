/** Load rarely needed bundles on demand. They're listed in scripts/page.py. */

const failures: Record<string, number> = {};

/** Return a URL that the page lists in a meta tag. It includes a digest, so the browser caches it permanently. */
export function getAssetUrl(name: string): string {
  return document.querySelector<HTMLMetaElement>(`meta[name=${name}]`)!.content;
}

/** Import a bundle. `Module` is the type of its source module. */
export function loadBundle<Module>(name: string): Promise<Module> {
  const address = new URL(`/static/${name}`, location.href);
  // Chrome caches a failed import, so each retry needs a different URL.
  if (failures[name]) address.searchParams.set("try", String(failures[name]));
  return import(address.href).catch((error) => {
    failures[name] = (failures[name] ?? 0) + 1;
    throw error;
  });
}
