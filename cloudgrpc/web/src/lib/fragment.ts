/** The URL fragment, which carries the secret in invitation and gift links. */
import { useEffect, useState } from "preact/hooks";

/**
 * Return the fragment without its "#", and update when it changes.
 *
 * Opening another link in the same tab changes only the fragment.
 */
export function useFragment(): string {
  const [hash, setHash] = useState(location.hash);
  useEffect(() => {
    const read = () => setHash(location.hash);
    addEventListener("hashchange", read);
    return () => removeEventListener("hashchange", read);
  }, []);
  return hash.slice(1);
}
