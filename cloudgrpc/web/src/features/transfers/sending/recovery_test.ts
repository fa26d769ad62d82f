import { deepStrictEqual } from "node:assert";
import { ApiError } from "../../../lib/api.ts";
import { chooseRecovery } from "./recovery.ts";

const error = (code: string, retryAfterS = 0) => new ApiError(code, "", {}, retryAfterS);

Deno.test("transient errors are retried with exponential backoff, then the upload fails", () => {
  const waits = [0, 1, 2, 3, 4, 5].map((tries) => chooseRecovery(error("too_many_slow"), tries));
  deepStrictEqual(waits.map((each) => each.how === "later" && each.afterS), [1, 2, 4, 8, 16, 30]);
  deepStrictEqual(chooseRecovery(error("too_many_slow"), 6), { how: "failed" });
});

Deno.test("retry delay respects the server's Retry-After header", () => {
  deepStrictEqual(chooseRecovery(error("too_many_calls", 7), 0), { how: "later", afterS: 7 });
});

Deno.test("connection and quota errors have their own states, and other errors fail the upload", () => {
  deepStrictEqual(chooseRecovery(new ApiError("gateway_unreachable", "", {}, 0, true), 99), { how: "offline" });
  deepStrictEqual(chooseRecovery(error("quota_exceeded"), 0), { how: "full" });
  deepStrictEqual(chooseRecovery(error("version_moved"), 0), { how: "failed" });
  deepStrictEqual(chooseRecovery(error("not_found"), 0), { how: "failed" });
  deepStrictEqual(chooseRecovery(new TypeError("a fault of the page"), 0), { how: "failed" });
});

Deno.test("server overload errors are retried indefinitely", () => {
  deepStrictEqual(chooseRecovery(error("overloaded", 3), 0), { how: "later", afterS: 3 });
  deepStrictEqual(chooseRecovery(error("overloaded", 3), 99), { how: "later", afterS: 30 });
});
