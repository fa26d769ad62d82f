/** Ask the gateway how much more storage is needed. The web app doesn't calculate this itself. */
import { useEffect, useState } from "preact/hooks";
import { call, isOnline } from "./api.ts";
import { storage } from "./session.ts";

const DEBOUNCE_MS = 300; // debounce, as queued files are rejected one at a time

interface Shortage {
  neededBytes: number;
  isFreeingEnough: boolean;
}

/**
 * Return the storage shortage, keeping the previous result while a new one loads.
 *
 * `waitingBytes` is the size of the files that didn't fit. If it's undefined, no request is made.
 */
export function useShortage(waitingBytes: number | undefined): Shortage | undefined {
  const [found, setFound] = useState<Shortage>();
  useEffect(() => {
    if (waitingBytes === undefined) return;
    let isCurrent = true;
    const ask = async () => {
      const offer = await call("PaymentService/GetStorageTiers", { waitingBytes: String(Math.ceil(waitingBytes)) });
      if (isCurrent) {
        setFound({ neededBytes: Number(offer.neededBytes ?? 0), isFreeingEnough: !!offer.isFreeingEnough });
      }
    };
    const timer = setTimeout(() => ask().catch(() => {}), DEBOUNCE_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [waitingBytes, storage.value?.keptBytes, storage.value?.quotaBytes, isOnline.value]);
  return found;
}

export function useNeededBytes(waitingBytes: number | undefined): number | undefined {
  return useShortage(waitingBytes)?.neededBytes;
}
