/** The page of found files. */
import type { JSX } from "preact";
import { address } from "../../../lib/router.ts";
import { Empty, Failed } from "../../../ui/answers.tsx";
import { Link } from "../../../ui/link.tsx";
import { Icon } from "../../../ui/parts.tsx";
import { t } from "../words.ts";
import { LayoutButtons } from "./heads.tsx";
import { List } from "./list.tsx";
import { listing, refresh } from "./listing.ts";

export function SearchPage(): JSX.Element {
  const { error } = listing.value;
  const nothing = (
    <Empty icon="search">
      <h2>{t("Nothing found for “{words}”", { words: address.value.query.get("q") ?? "" })}</h2>
      <p>{t("Names are searched in all folders, and in what others share with you.")}</p>
      <Link class="button" href="/trash">
        <Icon name="trash" />
        {t("Look in the trash")}
      </Link>
    </Empty>
  );
  return (
    <>
      <div class="head">
        <h1 class="title">{t("Results")}</h1>
        <div class="buttons">
          <LayoutButtons />
        </div>
      </div>
      {error ? <Failed error={error} retry={refresh} /> : <List name={t("Results")} empty={nothing} />}
    </>
  );
}
