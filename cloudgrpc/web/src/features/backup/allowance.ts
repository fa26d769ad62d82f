/** Checks whether the user's data saver settings (Wi-Fi only, daily limit) currently allow uploading. */
import { signal } from "@preact/signals";
import { choices } from "./choices.ts";

export const MEGABYTE = 1 << 20;
const STORED = "backup-sent";

/** The network connection. Chrome on Android reports its type; other browsers don't. */
export const { connection } = navigator as { connection?: EventTarget & { type?: string } };

/** The number of bytes uploaded by backups today. */
export const sentToday = signal(read());

export function lacksWifi(): boolean {
  return choices.value.isWifiOnly && !/^(wifi|ethernet)$/.test(connection?.type ?? "wifi");
}

export function fitsToday(bytes: number): boolean {
  const { dailyMegabytes } = choices.value;
  return !dailyMegabytes || sentToday.value + bytes <= dailyMegabytes * MEGABYTE;
}

/** Add to today's byte count, picking up other tabs' usage and resetting on a new day. */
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
