/** Open the Share panel from one of its own views, which can't import it without a cycle. */
import { withLater } from "../../../ui/lazy.tsx";
import type { Shareable } from "../links.ts";

export function openPanel(file: Shareable): Promise<void> {
  return withLater<{ share: typeof openPanel }>(({ share }) => share(file));
}
