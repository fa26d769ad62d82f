/** Ask the gateway how much more storage is needed. The web app doesn't calculate this itself. */
import { useEffect, useRef } from "preact/hooks";
import { call } from "./api.ts";
import { storage } from "./session.ts";
import { useLoaded } from "./loading.ts";

const DEBOUNCE_MS = 300; // debounce, as queued files are rejected one at a time

export interface Shortage {
  /** What doesn't fit, with no room to spare. */
  missingBytes: number;
  /** Whether the drive is full or nearly full, counting the waiting files. */
  isLow: boolean;
  /** Whether "Free up space automatically" would be enough. */
  isFreeingEnough: boolean;
  /** Whether emptying the trash and deleting previous versions would be enough. */
  isDeletingEnough: boolean;
}

/**
 * Return the storage shortage, keeping the previous result while a new one loads.
 *
 * `waitingBytes` is the size of the files that didn't fit. If it's undefined, no request is made.
 */
export function useShortage(waitingBytes: number | undefined): Shortage | undefined {
  const { data, reload } = useLoaded(async () => {
    if (waitingBytes === undefined) return undefined;
    const offer = await call("PaymentService/GetStorageTiers", { waitingBytes: String(Math.ceil(waitingBytes)) });
    return {
      missingBytes: Number(offer.missingBytes ?? 0),
      isLow: Number(offer.neededBytes ?? 0) > 0,
      isFreeingEnough: !!offer.isFreeingEnough,
      isDeletingEnough: !!offer.isDeletingEnough,
    };
  });
  const inputs = [waitingBytes, storage.value?.keptBytes, storage.value?.quotaBytes].join();
  const lastInputs = useRef(inputs);
  useEffect(() => {
    if (inputs === lastInputs.current) return;
    lastInputs.current = inputs;
    const timer = setTimeout(reload, DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [inputs]);
  return data;
}
