/** User-facing error messages. */
import { ApiError, type ErrorFacts } from "./api.ts";
import { translateCoded } from "./catalogue.ts";
import { duration } from "./format.ts";
import { type Message, msg, plural, t, translate } from "./language.ts";
import { withoutMarks } from "./direction_marks.ts";
import type { Coded, FieldFaults } from "./rpc_types.ts";

/** Simpler wording for some errors, since the server's messages are also meant for programs. */
const SIMPLER: Record<string, (facts: ErrorFacts) => string> = {
  code_wrong: ({ left }) =>
    t(plural("Incorrect code. You have {n} attempt left.", "Incorrect code. You have {n} attempts left."), {
      n: Number(left),
    }),
  code_spent: () => t("This code is no longer valid. Request a new one."),
  too_many_codes: (facts) => SIMPLER.too_many_tries(facts),
  too_many_tries: ({ seconds }) => t("Too many attempts. Try again in {time}.", { time: duration(Number(seconds)) }),
  not_invited: ({ email }) =>
    t("{mail} doesn't have access to this site. Check the email address, or ask the admin for an invitation.", {
      mail: String(email),
    }),
  name_taken: ({ name }) => t("“{name}” already exists in this folder.", { name: String(name) }),
  not_found: () => t("This file or folder no longer exists."),
  folder_cycle: () => t("You can't move a folder into itself."),
  drive_moving: () => t("The server is currently read-only. You can still view and download files."),
  drive_restored: () => t("The server is currently read-only. You can still view and download files."),
};
const FIELD_ERROR_MESSAGES: Partial<Record<keyof FieldFaults, Message>> = {
  code_mistyped: msg("This code is incomplete or has a typo."),
  not_six_digits: msg("Enter the 6-digit code."),
  not_email: msg("Enter a valid email address."),
  own_address: msg("That's your own email address."),
  list_too_long: msg("This list is too long. You can paste up to 200 email addresses."),
  name_too_long: msg("This name is too long."),
  name_with_slash: msg("Names can't contain “/”."),
  name_unusable: msg("This name isn't allowed."),
};

/** Check whether an error came from the gateway itself. */
export function isGatewayError(error: unknown): error is ApiError {
  return error instanceof ApiError && !error.isOffline;
}

/** Return a clear message for any error, in the user's language. */
export function errorText(error: unknown): string {
  if (!isGatewayError(error)) return t("The server didn't respond. Your files are safe.");
  return knownErrorText(error) ?? t("The server rejected the request ({code}).", { code: error.code });
}

/** Return the message for an error, or undefined if the web app has none. */
export function knownErrorText({ code, facts, message }: ApiError): string | undefined {
  const fault = facts.field === "full_name" ? "name_unusable" : codedFact(facts, "reason")?.code ?? "";
  const plain = FIELD_ERROR_MESSAGES[fault as keyof FieldFaults];
  if (plain) return translate(plain);
  if (SIMPLER[code] && Object.keys(facts).length) return SIMPLER[code](facts);
  if (code.startsWith("http_")) return undefined;
  const translatedFacts = Object.keys(facts).map((
    name,
  ) => [name, translateCoded("fault", codedFact(facts, name)) ?? facts[name]]);
  return translateCoded("error", { code, facts: JSON.stringify(Object.fromEntries(translatedFacts)) }) ??
    withoutMarks(message);
}

function codedFact(facts: Record<string, unknown>, name: string): Coded | undefined {
  return facts[`${name}_coded`] as Coded | undefined;
}
