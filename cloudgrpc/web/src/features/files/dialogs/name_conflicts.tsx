/** Ask how to handle files whose names already exist in the destination folder. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { shortDateTime } from "../../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/direction_marks.ts";
import { account } from "../../../lib/session.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitHandler } from "../../../ui/forms.ts";
import { FileName, Icon } from "../../../ui/parts.tsx";
import type { ExistingItem } from "../drive.ts";
import { PublicNote } from "../audience/public_note.tsx";

export type ConflictChoice = "version" | "both" | "skip";

export interface NameConflicts {
  /** The existing items, by name or path. */
  taken: Map<string, ExistingItem>;
  /** The name that the first conflicting file will get if the user keeps both. */
  freeName: string;
  /** The total number of files, including those without a conflict. */
  all: number;
  /** The label of the main button, such as "Upload". */
  button: string;
  /** The available options. The first is selected by default. */
  choices?: ConflictChoice[];
  /** A hint explaining what happens to the other files if the conflicting ones are skipped. */
  skipHint?: string;
  /** Whether saving as new versions would merge any folders. */
  mergesFolders?: boolean;
}

/** The choice for all conflicts, plus any overrides for individual names. */
export interface ConflictChoices {
  all: ConflictChoice;
  each: Map<string, ConflictChoice>;
}

/** Ask for one choice that applies to all conflicts. Return undefined if the user cancels. */
export async function askAboutConflicts(names: NameConflicts): Promise<ConflictChoice | undefined> {
  return (await openDialog<ConflictChoices>((close) => <Names {...names} close={close} />))?.all;
}

/** Like `askAboutConflicts`, but also let the user choose for each name individually. */
export function askAboutEachName(names: NameConflicts): Promise<ConflictChoices | undefined> {
  return openDialog<ConflictChoices>((close) => <Names {...names} hasEach close={close} />);
}

const MAX_LISTED_CONFLICTS = 200;
const MAX_AUTHOR_WARNINGS = 3;

function Names(
  {
    taken,
    freeName,
    all,
    button,
    choices = ["version", "both", "skip"],
    skipHint = "",
    mergesFolders,
    hasEach = false,
    close,
  }:
    & NameConflicts
    & { hasEach?: boolean; close: (choices?: ConflictChoices) => void },
): JSX.Element {
  const [each, setEach] = useState(new Map<string, ConflictChoice>());
  const names = [...taken.keys()];
  const existing = [...taken.values()];
  const texts: Record<ConflictChoice, [title: string, hint: string]> = {
    version: [
      t("Save as new versions"),
      [
        mergesFolders && t("Folders will be merged, and files with the same name will get a new version."),
        t("You'll find the previous versions under “Details and versions”."),
      ].filter(Boolean).join(" "),
    ],
    both: [
      t("Keep both"),
      t(names.length > 1 ? "The new items will be numbered, like “{name}”." : "The new item will be named “{name}”.", {
        name: freeName,
      }),
    ],
    skip: [t("Skip them"), skipHint],
  };
  return (
    <form onSubmit={submitHandler(({ choice }) => close({ all: choice as ConflictChoice, each }))}>
      <header>
        <h2>
          {all > 1
            ? t(
              plural(
                "{n} of {all} items has a name that already exists in this folder",
                "{n} of {all} items have names that already exist in this folder",
              ),
              {
                n: taken.size,
                all,
              },
            )
            : t("“{name}” already exists in this folder.", { name: names[0] })}
        </h2>
        <button type="button" class="button plain" aria-label={t("Close")} onClick={() => close()}>
          <Icon name="close" />
        </button>
      </header>
      <div class="body">
        {all > 1 ? <OtherAuthorsWarning taken={taken} /> : <LastModified of={taken.get(names[0])!} />}
        {choices.includes("version") && (
          <PublicNote id={(existing.find(({ marks }) => marks?.includes("public")) ?? existing[0]).id} />
        )}
        <fieldset class="choices">
          <legend class="sr">{t("What do you want to do with these items?")}</legend>
          {choices.map((choice, number) => (
            <label key={choice} class="choice">
              <input type="radio" name="choice" value={choice} defaultChecked={!number} />
              <b>{all > 1 ? texts[choice][0] : translate(SINGLE_FILE_LABELS[choice])}</b>
              <span />
              {texts[choice][1] && <span class="hint">{texts[choice][1]}</span>}
            </label>
          ))}
        </fieldset>
        <details hidden={all === 1}>
          <summary>{t("Which ones?")}</summary>
          {hasEach
            ? <ConflictList taken={taken} choices={choices} each={each} setEach={setEach} />
            : <p class="small quiet">{names.join(", ")}</p>}
        </details>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main">{button}</button>
      </footer>
    </form>
  );
}

export function isByOtherUser({ madeBy }: ExistingItem): boolean {
  return !!madeBy && madeBy !== account.value?.email;
}

function describeLastChange(existing: ExistingItem): string {
  const { madeBy = "", madeByName, storedAt } = existing;
  const who = madeByName || madeBy;
  const sentence = isByOtherUser(existing)
    ? msg("Modified by {who}: {time}")
    : who
    ? msg("Modified by you: {time}")
    : msg("Modified: {time}");
  return storedAt ? translate(sentence, { who, time: shortDateTime(new Date(storedAt)) }) : "";
}

function LastModified({ of }: { of: ExistingItem }): JSX.Element | null {
  if (of.isFolder) return null;
  return isByOtherUser(of)
    ? <AuthorWarning lines={[describeLastChange(of)]} />
    : <p class="hint">{describeLastChange(of)}</p>;
}

/**
 * Warn about conflicting files that someone else changed last. No one would expand the "Which ones?" list to check for
 * this.
 */
function OtherAuthorsWarning({ taken }: { taken: Map<string, ExistingItem> }): JSX.Element | null {
  const at = ({ storedAt = "" }: ExistingItem) => Date.parse(storedAt);
  const others = [...taken].filter(([, one]) => isByOtherUser(one)).sort(([, a], [, b]) => at(b) - at(a));
  const lines = others.slice(0, MAX_AUTHOR_WARNINGS).map(([name, one]) =>
    `${withoutMarks(name)} · ${describeLastChange(one)}`
  );
  if (others.length > MAX_AUTHOR_WARNINGS) {
    lines.push(t("Other people modified {n} of these files.", { n: others.length }));
  }
  return lines.length ? <AuthorWarning lines={lines} /> : null;
}

function AuthorWarning({ lines }: { lines: string[] }): JSX.Element {
  return (
    <div class="note warn authors">
      <Icon name="people" />
      <p>{lines.map((line) => <span key={line}>{line}</span>)}</p>
    </div>
  );
}

const SINGLE_FILE_LABELS: Record<ConflictChoice, Message> = {
  version: msg("New version"),
  both: msg("Keep both"),
  skip: msg("Skip"),
};

function ConflictList(
  { taken, choices, each, setEach }: {
    taken: Map<string, ExistingItem>;
    choices: ConflictChoice[];
    each: Map<string, ConflictChoice>;
    setEach: (each: Map<string, ConflictChoice>) => void;
  },
): JSX.Element {
  const choose = (name: string, choice: string) => {
    const next = new Map(each);
    if (choice) next.set(name, choice as ConflictChoice);
    else next.delete(name);
    setEach(next);
  };
  return (
    <ul class="items">
      {[...taken].slice(0, MAX_LISTED_CONFLICTS).map(([name, existing]) => (
        <li key={name}>
          <div>
            <FileName name={name} />
            <small class="author">{describeLastChange(existing)}</small>
          </div>
          <select class="input role" aria-label={name} onChange={(event) => choose(name, event.currentTarget.value)}>
            <option value="">{t("Same as above")}</option>
            {choices.map((choice) => (
              <option key={choice} value={choice}>{translate(SINGLE_FILE_LABELS[choice])}</option>
            ))}
          </select>
        </li>
      ))}
    </ul>
  );
}
