/** The sentences of access keys. */
import { translator } from "../../../lib/words.ts";
import { french } from "./fr.ts";

export const t = translator(french);
