/** Ask how to handle files whose names already exist in the destination folder. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { moment } from "../../../lib/format.ts";
import { type Message, msg, plural, t, translate } from "../../../lib/language.ts";
import { withoutMarks } from "../../../lib/marks.ts";
import { account } from "../../../lib/session.ts";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitted } from "../../../ui/forms.ts";
import { FileName, Icon } from "../../../ui/parts.tsx";
import type { Existing } from "../drive.ts";

export type NameChoice = "version" | "both" | "skip";

export interface TakenNames {
  /** The existing items, by name or path. */
  taken: Map<string, Existing>;
  /** The name that the first conflicting file will get if the user keeps both. */
  freeName: string;
  /** The total number of files, including those without a conflict. */
  all: number;
  /** The label of the main button, such as "Upload". */
  button: string;
  /** The available options. The first is selected by default. */
  choices?: NameChoice[];
  /** A hint explaining what happens to the other files if the conflicting ones are skipped. */
  skipHint?: string;
}

/** The choice for all conflicts, plus any overrides for individual names. */
export interface NameChoices {
  all: NameChoice;
  each: Map<string, NameChoice>;
}

/** Ask for one choice that applies to all conflicts. Return undefined if the user cancels. */
export async function askAboutNames(names: TakenNames): Promise<NameChoice | undefined> {
  return (await openDialog<NameChoices>((close) => <Names {...names} close={close} />))?.all;
}

/** Like `askAboutNames`, but also let the user choose for each name individually. */
export function askAboutEachName(names: TakenNames): Promise<NameChoices | undefined> {
  return openDialog<NameChoices>((close) => <Names {...names} hasEach close={close} />);
}

const MAX_ASKED_EACH = 200;
const MAX_NOTED = 3;

function Names(
  { taken, freeName, all, button, choices = ["version", "both", "skip"], skipHint = "", hasEach = false, close }:
    & TakenNames
    & { hasEach?: boolean; close: (choices?: NameChoices) => void },
): JSX.Element {
  const [each, setEach] = useState(new Map<string, NameChoice>());
  const names = [...taken.keys()];
  const texts: Record<NameChoice, [title: string, hint: string]> = {
    version: [t("Save as new versions"), t("You'll find the previous versions under “Details and versions”.")],
    both: [
      t("Keep both"),
      t(names.length > 1 ? "The new items will be numbered, like “{name}”." : "The new item will be named “{name}”.", {
        name: freeName,
      }),
    ],
    skip: [t("Skip them"), skipHint],
  };
  return (
    <form onSubmit={submitted(({ choice }) => close({ all: choice as NameChoice, each }))}>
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
        {all > 1 ? <ByOthers taken={taken} /> : <Author of={taken.get(names[0])!} />}
        <fieldset class="choices">
          <legend class="sr">{t("What do you want to do with these items?")}</legend>
          {choices.map((choice, number) => (
            <label key={choice} class="choice">
              <input type="radio" name="choice" value={choice} defaultChecked={!number} />
              <b>{all > 1 ? texts[choice][0] : translate(FOR_ONE[choice])}</b>
              <span />
              {texts[choice][1] && <span class="hint">{texts[choice][1]}</span>}
            </label>
          ))}
        </fieldset>
        <details hidden={all === 1}>
          <summary>{t("Which ones?")}</summary>
          {hasEach
            ? <EachName taken={taken} choices={choices} each={each} setEach={setEach} />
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

function isByOther({ madeBy }: Existing): boolean {
  return !!madeBy && madeBy !== account.value?.email;
}

function lastChange(existing: Existing): string {
  const { madeBy: who = "", storedAt } = existing;
  const sentence = isByOther(existing)
    ? msg("Modified by {who}: {time}")
    : who
    ? msg("Modified by you: {time}")
    : msg("Modified: {time}");
  return storedAt ? translate(sentence, { who, time: moment(new Date(storedAt)) }) : "";
}

function Author({ of }: { of: Existing }): JSX.Element | null {
  if (of.isFolder) return null;
  return isByOther(of) ? <Warning lines={[lastChange(of)]} /> : <p class="hint">{lastChange(of)}</p>;
}

/** Warn about other people's latest changes, because no one would look for them under "Which ones?". */
function ByOthers({ taken }: { taken: Map<string, Existing> }): JSX.Element | null {
  const at = ({ storedAt = "" }: Existing) => Date.parse(storedAt);
  const others = [...taken].filter(([, one]) => isByOther(one)).sort(([, a], [, b]) => at(b) - at(a));
  const lines = others.slice(0, MAX_NOTED).map(([name, one]) => `${withoutMarks(name)} · ${lastChange(one)}`);
  if (others.length > MAX_NOTED) lines.push(t("Other people modified {n} of these files.", { n: others.length }));
  return lines.length ? <Warning lines={lines} /> : null;
}

function Warning({ lines }: { lines: string[] }): JSX.Element {
  return (
    <div class="note warn authors">
      <Icon name="people" />
      <p>{lines.map((line) => <span key={line}>{line}</span>)}</p>
    </div>
  );
}

const FOR_ONE: Record<NameChoice, Message> = { version: msg("New version"), both: msg("Keep both"), skip: msg("Skip") };

function EachName(
  { taken, choices, each, setEach }: {
    taken: Map<string, Existing>;
    choices: NameChoice[];
    each: Map<string, NameChoice>;
    setEach: (each: Map<string, NameChoice>) => void;
  },
): JSX.Element {
  const choose = (name: string, choice: string) => {
    const next = new Map(each);
    if (choice) next.set(name, choice as NameChoice);
    else next.delete(name);
    setEach(next);
  };
  return (
    <ul class="items">
      {[...taken].slice(0, MAX_ASKED_EACH).map(([name, existing]) => (
        <li key={name}>
          <div>
            <FileName name={name} />
            <small class="author">{lastChange(existing)}</small>
          </div>
          <select class="input role" aria-label={name} onChange={(event) => choose(name, event.currentTarget.value)}>
            <option value="">{t("Same as above")}</option>
            {choices.map((choice) => <option key={choice} value={choice}>{translate(FOR_ONE[choice])}</option>)}
          </select>
        </li>
      ))}
    </ul>
  );
}
