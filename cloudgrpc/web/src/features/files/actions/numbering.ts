/** Find a free name by trying numbered ones, such as "Notes (2).md". */
import { isError } from "../../../lib/api.ts";
import { numberedName } from "../../../lib/free_names.ts";

/** Call `put` with each name until one isn't taken. Number 1 is the name itself. */
export async function putNumbered(
  name: string,
  put: (newName: string) => Promise<unknown>,
  { first = 2 } = {},
): Promise<unknown> {
  for (let number = first;; number++) {
    try {
      return await put(number > 1 ? numberedName(name, number) : name);
    } catch (error) {
      if (!isError(error, "name_taken")) throw error;
    }
  }
}
