/** How the person wants photos to be sent. The choices belong to this device, whose data they save. */
import { signal } from "@preact/signals";

export interface Choices {
  isSmaller: boolean;
  /** 0 for no limit. */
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
