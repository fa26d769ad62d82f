/** The Shared page and its tabs. */
import type { JSX } from "preact";
import { msg, t, translate } from "../../../lib/language.ts";
import { address } from "../../../lib/router.ts";
import { Link } from "../../../ui/link.tsx";
import { SharedByMe } from "./by_me.tsx";
import { SharedByPerson } from "./by_person.tsx";
import { useSharingPoll } from "./loading.ts";
import { SharedWithMe } from "./with_me.tsx";

const TABS = [
  { href: "/shared", name: msg("With me"), List: SharedWithMe },
  { href: "/shared?by=me", name: msg("By me"), List: SharedByMe },
  { href: "/shared?by=me&view=people", name: msg("By person"), List: SharedByPerson },
] as const;

export function SharedPage(): JSX.Element {
  const { query } = address.value;
  const [withMe, byMe, byPerson] = TABS;
  const current = query.get("view") === "people" ? byPerson : query.get("by") === "me" ? byMe : withMe;
  useSharingPoll();
  return (
    <div class="column shared-page">
      <div class="stack near">
        <h1 class="title">{t("Shared")}</h1>
        <div class="buttons">
          {TABS.map(({ href, name }) => (
            <Link key={href} class="button plain" href={href} aria-current={href === current.href ? "page" : undefined}>
              {translate(name)}
            </Link>
          ))}
        </div>
      </div>
      <div class="stack">
        <current.List />
      </div>
    </div>
  );
}
