import { deepStrictEqual } from "node:assert";
import { canChooseFolder } from "./folder_choice.ts";

Deno.test("folder picker is offered only in browsers that support it", () => {
  const agents: [agent: string, touchPoints: number, can: boolean][] = [
    ["(Linux; Android 10; K) Chrome/131.0.0.0 Mobile Safari/537.36", 5, false],
    ["(Linux; Android 10; K) Chrome/132.0.0.0 Mobile Safari/537.36", 5, true],
    ["(Android 13; Mobile; rv:128.0) Gecko/128.0 Firefox/128.0", 5, false],
    ["(iPhone; CPU iPhone OS 18_3 like Mac OS X) Version/18.3 Mobile/15E148", 5, false],
    ["(iPhone; CPU iPhone OS 18_4 like Mac OS X) CriOS/135.0 Mobile/15E148", 5, true],
    ["(Macintosh; Intel Mac OS X 10_15_7) Version/17.6 Safari/605.1.15", 5, false],
    ["(Macintosh; Intel Mac OS X 10_15_7) Version/26.0 Safari/605.1.15", 5, true],
    ["(Macintosh; Intel Mac OS X 10_15_7) Version/17.6 Safari/605.1.15", 0, true],
    ["(Windows NT 10.0; Win64; x64) Chrome/109.0.0.0 Safari/537.36", 10, true],
  ];
  for (const [agent, touchPoints, can] of agents) {
    deepStrictEqual([agent, canChooseFolder(agent, touchPoints)], [agent, can]);
  }
});
