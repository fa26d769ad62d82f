/** The sentences of access keys, for the account's page and for the console. */
import { translator } from "../words.ts";
import { french } from "./fr.ts";

export const t = translator(french);
