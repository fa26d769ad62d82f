/** Whether the person's choices allow sending now: the kind of connection, and the megabytes of the day. */
import { signal } from "@preact/signals";
import { choices } from "./choices.ts";

export const MEGABYTE = 1 << 20;
const STORED = "backup-sent";

/** Chrome on Android tells the type. Other browsers have none. */
export const { connection } = navigator as { connection?: EventTarget & { type?: string } };

/** The bytes that backups have sent today. */
export const sentToday = signal(read());

export function lacksWifi(): boolean {
  return choices.value.isWifiOnly && !/^(wifi|ethernet)$/.test(connection?.type ?? "wifi");
}

export function fitsToday(bytes: number): boolean {
  const { dailyMegabytes } = choices.value;
  return !dailyMegabytes || sentToday.value + bytes <= dailyMegabytes * MEGABYTE;
}

/** Count bytes, and notice those of other tabs and a new day. */
export function spend(bytes: number): void {
  sentToday.value = Math.max(0, read() + bytes);
  localStorage.setItem(STORED, JSON.stringify({ [today()]: sentToday.value }));
}

function read(): number {
  return JSON.parse(localStorage.getItem(STORED) ?? "{}")[today()] ?? 0;
}

function today(): string {
  return new Date().toDateString();
}
