/** Ask what to do with files whose names exist in the folder that they go to. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { openDialog } from "../../../ui/dialogs.tsx";
import { submitted } from "../../../ui/forms.ts";
import { FileName, Icon } from "../../../ui/parts.tsx";
import { type Sentence, t } from "../words.ts";

export type NameChoice = "version" | "both" | "skip";

export interface TakenNames {
  taken: string[];
  /** How many files there are, with those whose names are free. */
  all: number;
  /** What the main button says, such as "Upload". */
  button: string;
  /** What can be done. The first one is preselected. */
  choices?: NameChoice[];
  /** What happens to the others if these are skipped. */
  skipHint?: string;
}

/** What was chosen for all, and for each name that is to be treated in another way. */
export interface NameChoices {
  all: NameChoice;
  each: Map<string, NameChoice>;
}

/** Return what the person chose for all of them, or undefined after "Cancel". */
export async function askAboutNames(names: TakenNames): Promise<NameChoice | undefined> {
  return (await openDialog<NameChoices>((close) => <Names {...names} close={close} />))?.all;
}

/** Do the same, but let the person choose for each name, too. */
export function askAboutEachName(names: TakenNames): Promise<NameChoices | undefined> {
  return openDialog<NameChoices>((close) => <Names {...names} hasEach close={close} />);
}

const MAX_ASKED_EACH = 200;

function Names(
  { taken, all, button, choices = ["version", "both", "skip"], skipHint = "", hasEach = false, close }:
    & TakenNames
    & { hasEach?: boolean; close: (choices?: NameChoices) => void },
): JSX.Element {
  const [each, setEach] = useState(new Map<string, NameChoice>());
  const texts: Record<NameChoice, [title: string, hint: string]> = {
    version: [t("Keep as new versions"), t("The old content stays under “Details and versions”.")],
    both: [t("Keep both"), t("The new ones get a number, as in “Notes (2).md”.")],
    skip: [t("Skip them"), skipHint],
  };
  return (
    <form onSubmit={submitted(({ choice }) => close({ all: choice as NameChoice, each }))}>
      <header>
        <h2>
          {all > 1
            ? t("{n} of {all} names exist here", { n: taken.length, all })
            : t("“{name}” exists here already.", { name: taken[0] })}
        </h2>
        <button type="button" class="button plain" aria-label={t("Close")} onClick={() => close()}>
          <Icon name="close" />
        </button>
      </header>
      <div class="body">
        <fieldset class="choices">
          <legend class="sr">{t("What should happen to them?")}</legend>
          {choices.map((choice, number) => (
            <label key={choice} class="choice">
              <input type="radio" name="choice" value={choice} defaultChecked={!number} />
              <b>{all > 1 ? texts[choice][0] : t(FOR_ONE[choice])}</b>
              <span />
              {texts[choice][1] && <span class="hint">{texts[choice][1]}</span>}
            </label>
          ))}
        </fieldset>
        <details hidden={all === 1}>
          <summary>{t("Which ones?")}</summary>
          {hasEach
            ? <EachName names={taken.slice(0, MAX_ASKED_EACH)} choices={choices} each={each} setEach={setEach} />
            : <p class="small quiet">{taken.join(", ")}</p>}
        </details>
      </div>
      <footer>
        <button type="button" class="button" onClick={() => close()}>{t("Cancel")}</button>
        <button type="submit" class="button main">{button}</button>
      </footer>
    </form>
  );
}

const FOR_ONE: Record<NameChoice, Sentence> = { version: "New version", both: "Keep both", skip: "Skip" };

function EachName(
  { names, choices, each, setEach }: {
    names: string[];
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
      {names.map((name) => (
        <li key={name}>
          <div>
            <FileName name={name} />
          </div>
          <select class="input role" aria-label={name} onChange={(event) => choose(name, event.currentTarget.value)}>
            <option value="">{t("as above")}</option>
            {choices.map((choice) => <option key={choice} value={choice}>{t(FOR_ONE[choice])}</option>)}
          </select>
        </li>
      ))}
    </ul>
  );
}
