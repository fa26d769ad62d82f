import { deepStrictEqual } from "node:assert";
import { resultText, undoText } from "./rewind_result.ts";

Deno.test("rewind result reports partial completion if items were skipped or failed", () => {
  deepStrictEqual(resultText({ trashed: 2 }, 0), "Rewind complete.");
  deepStrictEqual(
    resultText({ trashed: 2, withheld: 3 }, 0),
    "Rewind partly completed. Items skipped to keep them private: 3.",
  );
  deepStrictEqual(
    resultText({ confidential: 2 }, 0),
    "Rewind partly completed. Items skipped to protect “Managers only”: 2.",
  );
  deepStrictEqual(resultText({ lost: 1 }, 0), "Rewind partly completed. Items that couldn't be restored: 1.");
  deepStrictEqual(resultText(undefined, 4), "Rewind partly completed. Changes that failed: 4.");
  deepStrictEqual(resultText({ kept: 5 }, 0), "Rewind complete. New photos and videos were kept.");
});

Deno.test("undoing the last rewind names its folder", () => {
  deepStrictEqual(undoText("/Work/2024"), "Undo last rewind of “Work/2024”");
  deepStrictEqual(undoText("/"), "Undo last rewind of all files");
});
