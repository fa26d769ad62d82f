/** Checks whether the user's data saver settings (Wi-Fi only, daily limit) currently allow uploading. */
import { signal } from "@preact/signals";
import { backupSettings } from "./preferences.ts";

export const MEGABYTE = 1 << 20;
const STORED = "backup-sent";

/** The network connection. Chrome on Android reports its type; other browsers don't. */
export const { connection } = navigator as { connection?: EventTarget & { type?: string } };

/** The number of bytes uploaded by backups today. */
export const sentToday = signal(loadSentToday());

export function isWaitingForWifi(): boolean {
  return backupSettings.value.isWifiOnly && !/^(wifi|ethernet)$/.test(connection?.type ?? "wifi");
}

export function fitsDailyLimit(bytes: number): boolean {
  const { dailyMegabytes } = backupSettings.value;
  return !dailyMegabytes || sentToday.value + bytes <= dailyMegabytes * MEGABYTE;
}

/** Add to today's byte count, picking up other tabs' usage and resetting on a new day. */
export function recordDataUsage(bytes: number): void {
  sentToday.value = Math.max(0, loadSentToday() + bytes);
  localStorage.setItem(STORED, JSON.stringify({ [today()]: sentToday.value }));
}

function loadSentToday(): number {
  return JSON.parse(localStorage.getItem(STORED) ?? "{}")[today()] ?? 0;
}

function today(): string {
  return new Date().toDateString();
}
