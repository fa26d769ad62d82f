/** Import incoming transactions from a statement or pasted SMS messages. */
import type { JSX, TargetedEvent } from "preact";
import { useState } from "preact/hooks";
import { isError } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import type { ImportTransactionsResponse } from "../../../lib/rpc_types.ts";
import { submitted, useWork } from "../../../ui/forms.ts";
import { call } from "../../lib/api.ts";
import { changed } from "../../lib/live.ts";
import { Field, Lines } from "../../ui/fields.tsx";
import { Fault, question } from "../../ui/questions.tsx";

/** The gateway's limit, defined in actions/payments/statement_files.py. */
const MAX_BYTES = 700 << 10;

const FILE_TYPES = ".csv,.tsv,.txt,.xlsx,.xls,.ods,.pdf,text/*";

interface StatementProps {
  imported?: ImportTransactionsResponse;
  setImported: (imported?: ImportTransactionsResponse) => void;
}

export function Statement({ imported, setImported }: StatementProps): JSX.Element {
  const work = useWork();
  const [isTooLong, setTooLong] = useState(false);
  const send = async (statement: Blob, password = "") => {
    setImported(await call("ImportTransactions", { statement: await base64Of(statement), password }));
    changed();
  };
  const add = (statement: Blob) =>
    work.run(async () => {
      setImported(undefined);
      setTooLong(statement.size > MAX_BYTES);
      if (statement.size > MAX_BYTES) return;
      try {
        await send(statement);
      } catch (error) {
        if (!isError(error, "statement_locked")) throw error;
        askForPassword((password) => send(statement, password));
      }
    });
  const addFile = ({ currentTarget: input }: TargetedEvent<HTMLInputElement>) => {
    const file = input.files?.[0];
    if (file) add(file);
    // Without this, choosing the same file again after a correction would do nothing.
    input.value = "";
  };
  return (
    <details class="statement">
      <summary>{t("Add a statement or SMS messages")}</summary>
      <form class="stack near" onSubmit={submitted(({ statement }) => add(new Blob([statement])))}>
        <Lines
          label={t("Paste your payment SMS messages, or a statement including its column headings")}
          name="statement"
          spellcheck={false}
          required
        />
        <p class="hint">
          {t("You can upload a CSV, spreadsheet or PDF file. Only incoming payments and their reversals are saved.")}
        </p>
        <p class="buttons">
          <button type="submit" class="button" aria-disabled={work.isBusy}>{t("Add text")}</button>
          <label class="button" aria-disabled={work.isBusy}>
            <input class="sr" type="file" accept={FILE_TYPES} disabled={work.isBusy} onChange={addFile} />
            {t("Choose file")}
          </label>
        </p>
        {isTooLong && <p class="error" role="alert">{t("This statement is too long. Export a shorter date range.")}</p>}
        <Fault error={work.error} />
        <div class="stack near" role="status">
          {work.isBusy && <p>{t("Reading statement…")}</p>}
          {imported && <Outcome {...imported} />}
        </div>
      </form>
    </details>
  );
}

function askForPassword(send: (password: string) => Promise<void>): void {
  question({
    title: t("This statement is password protected"),
    lines: [t("Your mobile network usually sends the password by SMS. The password won't be stored on the server.")],
    fields: <Field label={t("Statement password")} name="password" required />,
    button: t("Open statement"),
    submit: ({ password }) => send(password),
  });
}

function Outcome({ added = 0, comparison = {} }: ImportTransactionsResponse): JSX.Element {
  return (
    <>
      {comparison.transactions
        ? (
          <p>
            {t("Transactions found: {all}. New incoming payments: {n}.", { all: comparison.transactions, n: added })}
          </p>
        )
        : <p class="note warn">{t("No transactions were recognised. Make sure you include the column headings.")}</p>}
      {!!comparison.roundedIds && (
        <p class="note warn">
          {t(
            "Some IDs were rounded by a spreadsheet app (for example, 4.1E+10). Use the original file you downloaded.",
          )}
        </p>
      )}
    </>
  );
}

/**
 * Encode the raw bytes as base64 for JSON. The gateway detects the text encoding, whereas the browser would assume
 * UTF-8.
 */
async function base64Of(statement: Blob): Promise<string> {
  const bytes = new Uint8Array(await statement.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}
