/**
 * The user's photo upload settings. They're stored per device, since their purpose is to reduce that device's data
 * usage.
 */
import { signal } from "@preact/signals";

export interface Choices {
  isSmaller: boolean;
  /** The daily upload limit, or 0 for no limit. */
  dailyMegabytes: number;
  isWifiOnly: boolean;
}

const STORED = "backup-choices";

export const choices = signal<Choices>(read());

export function choose(changed: Partial<Choices>): void {
  choices.value = { ...choices.value, ...changed };
  localStorage.setItem(STORED, JSON.stringify(choices.value));
}

function read(): Choices {
  return {
    isSmaller: false,
    dailyMegabytes: 0,
    isWifiOnly: false,
    ...JSON.parse(localStorage.getItem(STORED) ?? "{}"),
  };
}

addEventListener("storage", ({ key }) => key === STORED && (choices.value = read()));
