/**
 * The user's photo upload settings. They're stored per device, since their purpose is to reduce that device's data
 * usage.
 */
import { signal } from "@preact/signals";

export interface BackupSettings {
  isSmaller: boolean;
  /** The daily upload limit, or 0 for no limit. */
  dailyMegabytes: number;
  isWifiOnly: boolean;
}

const STORED = "backup-choices";

export const backupSettings = signal<BackupSettings>(loadSettings());

export function updateSettings(changed: Partial<BackupSettings>): void {
  backupSettings.value = { ...backupSettings.value, ...changed };
  localStorage.setItem(STORED, JSON.stringify(backupSettings.value));
}

function loadSettings(): BackupSettings {
  return {
    isSmaller: false,
    dailyMegabytes: 0,
    isWifiOnly: false,
    ...JSON.parse(localStorage.getItem(STORED) ?? "{}"),
  };
}

addEventListener("storage", ({ key }) => key === STORED && (backupSettings.value = loadSettings()));
