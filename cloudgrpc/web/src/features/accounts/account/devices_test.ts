import { deepStrictEqual } from "node:assert";
import { deviceName } from "./devices.ts";

Deno.test("device name shows browser and OS, even with a user agent cut to 100 characters", () => {
  const agents = {
    "Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Mobile":
      "Chrome, Android",
    "Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:133.0) Gecko/20100101 Firefox/133.0": "Firefox, Windows",
    "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Vers":
      "Safari, iPhone",
    "grpc-python-asyncio/1.85.1 grpc-c/53.0.0 (linux; chttp2)": "Shell",
  };
  deepStrictEqual(Object.keys(agents).map(deviceName), Object.values(agents));
});
