/** The sentences of access keys. */
import { translator } from "../words.ts";
import { french } from "./fr.ts";

export const t = translator(french);
