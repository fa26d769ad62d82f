/**
 * Fetch photos taken on this day in previous years, and change which days are shown. The server stores these settings.
 */
import { signal } from "@preact/signals";
import { useEffect, useLayoutEffect } from "preact/hooks";
import { call } from "../../lib/api.ts";
import { formatDate, localInput } from "../../lib/format.ts";
import type { OnThisDayChoices, SetOnThisDayChoicesRequest } from "../../lib/rpc_types.ts";
import { serverNow } from "../../lib/session.ts";
import { useFresh } from "../../lib/loading.ts";
import { type Entry, fromFoundEntry } from "../files/index.ts";

export interface EarlierDay {
  /** A date such as "2024-03-15". */
  day: string;
  photos: Entry[];
}

// How long the timeline waits for the first response. A row that appeared later would push the photos down.
const MAX_INITIAL_WAIT_MS = 1500;

/** Kept outside the component so that the row appears immediately when the user returns from a photo. */
const earlierDays = signal<EarlierDay[] | undefined>(undefined);

/** Return the days to show, or undefined while still waiting for the first response. */
export function useEarlierDays(): EarlierDay[] | undefined {
  const { data, error, isStale } = useFresh(fetchDays, localToday(), {
    reloadAfter: ["files", "FileService/SetOnThisDayChoices"],
  });
  useLayoutEffect(() => {
    // A stale response may include a day that has since been hidden.
    if (data && !isStale) earlierDays.value = data;
    if (error) earlierDays.value ??= [];
  }, [data, error]);
  useEffect(() => void setTimeout(() => earlierDays.value ??= [], MAX_INITIAL_WAIT_MS), []);
  return earlierDays.value;
}

/** Save a settings change and return all the settings. Newly hidden days are removed from the row immediately. */
export async function updateSettings(change: SetOnThisDayChoicesRequest): Promise<OnThisDayChoices> {
  const { choices = {} } = await call("FileService/SetOnThisDayChoices", change);
  earlierDays.value = earlierDays.value?.filter(({ day }) => choices.enabled && !choices.hiddenDays?.includes(day));
  return choices;
}

/** Format "2024-03-15" as "15 March 2024", regardless of time zone. */
export function formatFullDate(day: string): string {
  return formatDate(new Date(`${day}T00:00:00Z`), { day: "numeric", month: "long", year: "numeric", timeZone: "UTC" });
}

/**
 * The user didn't ask for this row, so failures aren't reported. The response isn't cached for offline use.
 */
async function fetchDays(): Promise<EarlierDay[]> {
  const { days = [] } = await call("FileService/ListOnThisDay", { today: localToday() }, { isPatient: false });
  return days.map(({ day = "", photos = [] }) => ({ day, photos: photos.map(fromFoundEntry) }));
}

/** Return the user's local date. The phone's clock may be years off, so only its time zone is used. */
export function localToday(): string {
  return localInput(serverNow()).slice(0, 10);
}
