/**
 * What limits downloads that the user didn't ask for: a daily allowance, and writes that have failed.
 *
 * Both are in localStorage, which has its own quota and so still works when the cache is full.
 */
import { DAILY_ALLOWANCE_BYTES } from "./items.ts";

/** localStorage key: the day of the last automatic download, and the bytes that were used on that day. */
const ALLOWANCE_USED = "offline-allowance-used";
/** localStorage key: the IDs of the items that are waiting for "Try again" after a failed write. */
const FAILED_WRITES = "offline-failed-writes";

export function getAllowanceBytes(): number {
  const [day, usedBytes] = localStorage.getItem(ALLOWANCE_USED)?.split(",") ?? [];
  return DAILY_ALLOWANCE_BYTES - (day === new Date().toDateString() ? Number(usedBytes) : 0);
}

export function spendAllowance(bytes: number): void {
  const usedBytes = DAILY_ALLOWANCE_BYTES - getAllowanceBytes() + bytes;
  if (bytes) localStorage.setItem(ALLOWANCE_USED, `${new Date().toDateString()},${usedBytes}`);
}

export function hasFailedWrite(id: string): boolean {
  return listFailedWrites().includes(id);
}

export function setFailedWrite(id: string, hasFailed: boolean): void {
  const others = listFailedWrites().filter((each) => each !== id);
  const ids = hasFailed ? [...others, id] : others;
  if (ids.length) localStorage.setItem(FAILED_WRITES, ids.join());
  else localStorage.removeItem(FAILED_WRITES);
}

function listFailedWrites(): string[] {
  return localStorage.getItem(FAILED_WRITES)?.split(",") ?? [];
}
