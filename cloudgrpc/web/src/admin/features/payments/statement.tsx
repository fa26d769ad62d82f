/** Import incoming transactions from a statement or pasted SMS messages. */
import type { JSX, TargetedEvent } from "preact";
import { useState } from "preact/hooks";
import { isError } from "../../../lib/api.ts";
import { t } from "../../../lib/language.ts";
import type { ImportTransactionsResponse } from "../../../lib/rpc_types.ts";
import { submitHandler, useAsyncAction } from "../../../ui/forms.ts";
import { call } from "../../lib/api.ts";
import { notifyChanged } from "../../lib/live_updates.ts";
import { Field, TextArea } from "../../ui/fields.tsx";
import { confirmAction, ErrorMessage } from "../../ui/confirmations.tsx";

/** The gateway's limit, defined in actions/payments/statement_files.py. */
const MAX_BYTES = 700 << 10;

const FILE_TYPES = ".csv,.tsv,.txt,.xlsx,.xls,.ods,.pdf,text/*";

interface StatementImportProps {
  imported?: ImportTransactionsResponse;
  setImported: (imported?: ImportTransactionsResponse) => void;
}

export function StatementImport({ imported, setImported }: StatementImportProps): JSX.Element {
  const work = useAsyncAction();
  const [isTooLong, setTooLong] = useState(false);
  const send = async (statement: Blob, password = "") => {
    setImported(await call("ImportTransactions", { statement: await toBase64(statement), password }));
    notifyChanged();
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
      <form class="stack near" onSubmit={submitHandler(({ statement }) => add(new Blob([statement])))}>
        <TextArea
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
        <ErrorMessage error={work.error} />
        <div class="stack near" role="status">
          {work.isBusy && <p>{t("Reading statement…")}</p>}
          {imported && <ImportResult {...imported} />}
        </div>
      </form>
    </details>
  );
}

function askForPassword(send: (password: string) => Promise<void>): void {
  confirmAction({
    title: t("This statement is password protected"),
    lines: [t("Your mobile network usually sends the password by SMS. The password won't be stored on the server.")],
    fields: <Field label={t("Statement password")} name="password" required />,
    button: t("Open statement"),
    submit: ({ password }) => send(password),
  });
}

function ImportResult({ added = 0, comparison = {} }: ImportTransactionsResponse): JSX.Element {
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
            "A spreadsheet app rounded some IDs or phone numbers (like 4.1E+10). Use the original file you downloaded.",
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
async function toBase64(statement: Blob): Promise<string> {
  const bytes = new Uint8Array(await statement.arrayBuffer());
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}
