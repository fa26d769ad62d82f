/** A short illustrated guide with the admin's contact details. Available without signing in. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { loadBundle } from "../../lib/bundles.ts";
import { ENGLISH, language, loadMessages, t, translate } from "../../lib/language.ts";
import { useLoaded } from "../../lib/loading.ts";
import { hasNoShop, startupData } from "../../lib/session.ts";
import { Shown } from "../../ui/loading_states.tsx";
import { Contact } from "../../ui/brand.tsx";
import { b, rich } from "../../ui/rich_text.tsx";
import type { Topic } from "./guide.ts";

/** Load the guide's text. It has its own bundle because every phone that installs the web app downloads later.js. */
async function loadGuide(): Promise<typeof import("./guide.ts")> {
  const [guide] = await Promise.all([loadBundle<typeof import("./guide.ts")>("help.js"), loadMessages("help")]);
  return guide;
}

export function HelpPage(): JSX.Element {
  const isForThisDrive = ({ only }: Topic) => only !== (hasNoShop.value ? "shop" : "no shop");
  return (
    <div class="guide">
      <h1 class="title">{t("Help")}</h1>
      <Shown of={useLoaded(loadGuide)}>
        {({ GUIDE }) => (
          <div>{GUIDE.filter(isForThisDrive).map((topic) => <TopicSection key={topic.name} topic={topic} />)}</div>
        )}
      </Shown>
      <Contact />
      <p class="hint">
        <a href="/static/licences.txt" target="_blank" rel="noopener">{t("Software licences")}</a>
      </p>
    </div>
  );
}

/** A collapsible topic. The screenshot isn't loaded until the topic is expanded. */
function TopicSection({ topic }: { topic: Topic }): JSX.Element {
  const { name, title, picture, pictureCurrency } = topic;
  const steps = startupData.hasNoCodes && topic.stepsWithoutMail || topic.steps;
  const [isOpen, setOpen] = useState(false);
  const hasPicture = steps === topic.steps && (!pictureCurrency || pictureCurrency === startupData.site?.currency);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{translate(title)}</summary>
      <div class="topic">
        <ol>
          {steps.map((step) => <li key={step.english}>{rich(step, { b })}</li>)}
        </ol>
        {isOpen && picture && hasPicture && <Screenshot key={language.value} name={name} alt={translate(picture)} />}
      </div>
      {pictureCurrency && hasPicture && <p class="hint">{t("The prices in this screenshot are examples.")}</p>}
    </details>
  );
}

function Screenshot({ name, alt }: { name: string; alt: string }): JSX.Element {
  const [code, setCode] = useState(language.value);
  return (
    <img
      src={`/static/help-${name}-${code}.webp`}
      alt={alt}
      width="360"
      height="600"
      onError={() => setCode(ENGLISH)}
    />
  );
}
